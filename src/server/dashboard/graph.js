/**
 * Line charts over time with one line per node, as SVG in the colours of the page, and the same data as a table.
 */

import { html, useState } from './preact.js';

/**
 * @typedef {{id: number, values: Array<number | null>, leads: boolean}} Line
 * @typedef {{title: string, lines: Line[], times: number[], show: (value: number) => string, peak: boolean}} Chart `peak`: a point shows the highest of its values
 */

const WIDTH = 300;
/** The most points of a line: more of them would merge into a band. */
const POINTS = 180;
const HEIGHT = 72;

/** How the line of a node is dashed, so that seven nodes are told apart without colours. @param {number} id @param {boolean} leads */
export function dashes(id, leads) {
  return leads ? undefined : ['8 3', '1.5 2.5', undefined, '4 3', '8 3 1.5 3', '12 6', '4 2 1.5 2 1.5 2'][id % 7];
}

/** The least round number that is not below `value`: 1, 2 or 5 times a power of ten. @param {number} value */
export function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value || 1));
  return (/** @type {number} */ ([1, 2, 5, 10].find((step) => step * power >= value * 0.999_999))) * power;
}

/** The places of the moments that share a point. They stay together as time goes on. @param {number[]} times */
function stretches(times) {
  const width = Math.ceil(times.length / POINTS) * Math.max(1, times[1] - times[0]);
  /** @type {Map<number, number[]>} */
  const found = new Map();
  times.forEach((time, at) => {
    const key = Math.floor(time / width);
    found.set(key, [...(found.get(key) ?? []), at]);
  });
  return [...found.values()];
}

/** The highest value of a stretch, or the mean. @param {Array<number | null>} values @param {number[]} places @param {boolean} peak */
function pointOf(values, places, peak) {
  const known = places.flatMap((at) => values[at] ?? []);
  if (!known.length) return null;
  return peak ? Math.max(...known) : known.reduce((sum, value) => sum + value, 0) / known.length;
}

/** The path of a line, with a gap where nothing is known. @param {Array<number | null>} values @param {number} most */
function pathOf(values, most) {
  const step = WIDTH / Math.max(1, values.length - 1);
  let pen = 'M';
  return values.map((value, at) => {
    if (value === null) {
      pen = 'M';
      return '';
    }
    const point = `${pen}${(at * step).toFixed(1)} ${(HEIGHT - (value / most) * HEIGHT).toFixed(1)}`;
    pen = 'L';
    return point;
  }).join('');
}

/** The last value that is known. @param {Array<number | null>} values */
function lastOf(values) {
  return values.findLast((value) => value !== null) ?? null;
}

/** @param {number} time in milliseconds */
export function clock(time) {
  return new Date(time).toLocaleTimeString([], { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });
}

/**
 * A chart. The mouse and the arrow keys select a moment, whose values are shown.
 * @param {Chart & {at: number, point: (at: number) => void}} props `at`: the point that is read off, or -1
 */
function Graph({ title, lines: all, times: moments, show, peak, at, point }) {
  const points = stretches(moments);
  const times = points.map((places) => moments[places[0]]);
  const lines = all.map((line) => ({ ...line, values: points.map((places) => pointOf(line.values, places, peak)) }));
  const most = roundUp(Math.max(0, ...lines.flatMap((line) => line.values.map((value) => value ?? 0))));
  const last = times.length - 1;
  /** @param {PointerEvent} event */
  const follow = (event) => {
    const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
    point(Math.max(0, Math.min(last, Math.round(((event.clientX - box.left) / box.width) * last))));
  };
  /** @param {KeyboardEvent} event */
  const press = (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1, PageUp: -60, PageDown: 60 }[event.key];
    if (!step) return;
    event.preventDefault();
    point(Math.max(0, Math.min(last, (at < 0 ? last : at) + step)));
  };
  const told = lines.map((line) => ({ ...line, value: at < 0 ? lastOf(line.values) : line.values[at] }));
  const words = told.map(({ id, value }) => `node ${id}: ${value === null ? 'unknown' : show(value)}`).join(', ');
  return html`<figure class="graph">
    <figcaption>${title}<span class="soft">${at >= 0 && clock(times[at])}</span></figcaption>
    <p class="values">${told.map(({ id, value, leads }) => html`<span key=${id} title=${`node ${id}`} class=${leads ? 'leads' : ''}>${value === null || value === undefined ? '–' : show(value)}</span>`)}</p>
    <div class="plot" tabindex="0" role="slider" aria-label=${title} aria-valuemin="0" aria-valuemax=${last} aria-valuenow=${at < 0 ? last : at}
      aria-valuetext=${`${at >= 0 ? `${clock(times[at])}, ` : ''}${words}`} onPointerMove=${follow} onPointerLeave=${() => point(-1)} onKeyDown=${press} onBlur=${() => point(-1)}>
      <svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none" aria-hidden="true">
        <path class="base" d="M0 ${HEIGHT}H${WIDTH}M0 0H${WIDTH}" />
        ${[...lines].sort((a, b) => Number(a.leads) - Number(b.leads)).map((line) => html`<path key=${line.id} class=${line.leads ? 'leads' : ''} stroke-dasharray=${dashes(line.id, line.leads)} d=${pathOf(line.values, most)} />`)}
        ${at >= 0 && html`<path class="cursor" d="M${(at * WIDTH) / Math.max(1, last)} 0V${HEIGHT}" />`}
      </svg>
      <small class="most">${show(most)}</small>
    </div>
    <div class="axis">${[0, last].map((end) => html`<small key=${end}>${clock(times[end])}</small>`)}</div>
  </figure>`;
}

/** All charts, read off at the same moment. @param {{charts: Chart[]}} props */
export function Graphs({ charts }) {
  const [at, point] = useState(-1);
  return html`<div class="graphs">${charts.map((chart) => html`<${Graph} key=${chart.title} ...${chart} at=${at} point=${point} />`)}</div>`;
}

/** The same figures in words, a line for every five minutes. @param {{charts: Chart[]}} props */
export function Figures({ charts }) {
  const times = charts[0]?.times ?? [];
  const steps = times.map((_, at) => at).filter((at) => (times.length - 1 - at) % 60 === 0).reverse();
  const lines = charts[0]?.lines ?? [];
  return html`<div class="scroll" tabindex="0" role="region" aria-label="Figures"><table class="data">
    <thead><tr><th scope="col">time</th><th scope="col">node</th>${charts.map((chart) => html`<th scope="col" class="number" key=${chart.title}>${chart.title}</th>`)}</tr></thead>
    <tbody>${steps.flatMap((at) => lines.map((line, index) => html`<tr key=${`${at}-${line.id}`}>
      <td>${clock(times[at])}</td><td>${line.id}</td>
      ${charts.map((chart) => {
        const value = chart.lines[index]?.values[at];
        return html`<td class="number" key=${chart.title}>${value === null || value === undefined ? '–' : chart.show(value)}</td>`;
      })}
    </tr>`))}</tbody>
  </table></div>`;
}
