// What eslint asks of the dashboard's modules and of their tests.
import js from '@eslint/js';

const named = (names) => Object.fromEntries(names.split(' ').map((name) => [name, 'readonly']));
const both = named('AbortController AbortSignal Blob DOMException TextDecoder URL URLSearchParams console crypto fetch performance setInterval setTimeout clearTimeout Buffer');
const browser = named(`DataTransfer DragEvent Element Event File FormData HTMLDetailsElement HTMLElement HTMLTableCellElement MouseEvent Node ResizeObserver XMLHttpRequest addEventListener document
  getComputedStyle history localStorage location navigator removeEventListener sessionStorage window`.replace(/\s+/g, ' '));

export default [
  js.configs.recommended,
  { ignores: ['page/preact.js', 'page/preact.d.ts'] },
  {
    rules: {
      eqeqeq: 'error', 'no-var': 'error', 'prefer-const': 'error', 'no-eval': 'error', 'no-implied-eval': 'error', 'no-shadow': 'off',
      'max-lines': ['error', 500], 'no-restricted-properties': ['error', { property: 'innerHTML', message: 'users’ text stays text' }],
    },
  },
  { files: ['page/*.js'], languageOptions: { globals: { ...both, ...browser } } },
  { files: ['**/*.mjs'], languageOptions: { globals: { ...both, ...browser, process: 'readonly' } } },
];
