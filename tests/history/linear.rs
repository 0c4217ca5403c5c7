//! Checks whether the operations on a row are linearizable, with the algorithm of Wing and Gong and the cache of Lowe
//! ("Testing for linearizability", 2016), accelerated by revisions.
//!
//! Acknowledged writes and reads that report a revision have a fixed position among all others, so only their one order
//! is tried. Operations that change nothing are taken as soon as they fit. So the search only branches for writes with
//! an unknown outcome: each may have taken effect at any time after its call, or never.

use std::collections::{BTreeMap, HashSet};

use super::history::{Entry, Op, Outcome};

/// The result of the search.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    Holds,
    /// No order explains more operations than these.
    Broken(usize),
    /// The budget was used up.
    Unsettled,
}

/// An operation on a row.
#[derive(Clone, Debug)]
pub(super) struct Action {
    call: u64,
    /// `u64::MAX` if the outcome is unknown: it may take effect at any time.
    end: u64,
    effect: Effect,
    /// The position according to the revisions in answers: writes come before reads of the same revision.
    place: Option<(u64, bool)>,
}

#[derive(Clone, Debug)]
enum Effect {
    /// A write, with the revision in its answer.
    Write(Op, Option<u64>),
    /// A read that saw this value at this revision, or no row.
    Saw(Option<(i64, u64)>),
    /// A write that was refused because of the row's state.
    Forbidden(Op),
}

/// The state of the row after some operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct State {
    value: Option<i64>,
    /// The revision of the last change; `None` if it was a write with an unknown outcome.
    revision: Option<u64>,
    /// The lowest possible current revision.
    floor: u64,
}

/// The operations of each row that say something about its order. Operations without effect do not; stale reads are
/// only checked by `rules.rs`.
pub(super) fn by_row(history: &[Entry]) -> BTreeMap<String, Vec<Action>> {
    let mut rows: BTreeMap<String, Vec<Action>> = BTreeMap::new();
    for entry in history {
        let rows_asked: &[String] = match &entry.op {
            Op::Search { rows } => rows,
            _ => std::slice::from_ref(&entry.row),
        };
        for row in rows_asked {
            rows.entry(row.clone()).or_default().extend(action(entry, row));
        }
    }
    for actions in rows.values_mut() {
        actions.sort_by_key(|action| action.call);
    }
    rows
}

fn action(entry: &Entry, row: &str) -> Option<Action> {
    let (end, effect, place) = match (&entry.op, &entry.outcome) {
        (Op::Stale, _) | (_, Outcome::NotApplied) => return None,
        (Op::Read | Op::Search { .. }, Outcome::Saw { found, at }) => {
            let saw = found.iter().find(|found| found.row == row).map(|found| (found.value, found.revision));
            (entry.end, Effect::Saw(saw), at.map(|at| (at, true)))
        }
        (op, Outcome::Wrote { revision }) if op.is_write() => {
            (entry.end, Effect::Write(op.clone(), Some(*revision)), Some((*revision, false)))
        }
        (op, Outcome::Refused { .. }) if op.is_write() => (entry.end, Effect::Forbidden(op.clone()), None),
        (op, Outcome::Unknown) if op.is_write() => (u64::MAX, Effect::Write(op.clone(), None), None),
        _ => return None,
    };
    Some(Action { call: entry.call, end, effect, place })
}

impl State {
    const EMPTY: State = State { value: None, revision: None, floor: 0 };

    /// Whether a write is possible in this state; if the row's revision is unknown, it may be.
    fn allows(&self, op: &Op) -> bool {
        match op {
            Op::Insert { .. } => self.value.is_none(),
            Op::Update { .. } | Op::Delete => self.value.is_some(),
            Op::Swap { expects, .. } | Op::Increment { expects, .. } => self.is_at(*expects),
            _ => true,
        }
    }

    /// Whether a write is certainly possible in this state.
    fn surely_allows(&self, op: &Op) -> bool {
        let known = self.value.is_none() || self.revision.is_some();
        self.allows(op) && (known || !matches!(op, Op::Swap { .. } | Op::Increment { .. }))
    }

    fn is_at(&self, revision: u64) -> bool {
        self.value.is_some() && self.revision.map_or(self.floor <= revision, |own| own == revision)
    }

    /// The state after an operation, if it is possible.
    fn step(mut self, action: &Action) -> Option<State> {
        match &action.effect {
            Effect::Write(op, revision) => {
                if !self.allows(op) || revision.is_some_and(|revision| revision <= self.floor) {
                    return None;
                }
                if let Op::Swap { expects, .. } | Op::Increment { expects, .. } = op {
                    self.floor = self.floor.max(*expects);
                }
                if revision.is_some_and(|revision| revision <= self.floor) {
                    return None;
                }
                self.floor = revision.unwrap_or(self.floor + 1);
                (self.value, self.revision) = (op.value(), *revision);
            }
            Effect::Saw(saw) => {
                match saw {
                    Some((value, revision)) if self.value == Some(*value) && self.is_at(*revision) => {
                        self.revision = Some(*revision);
                        self.floor = self.floor.max(*revision);
                    }
                    None if self.value.is_none() => {}
                    _ => return None,
                }
                let at = action.place.map_or(self.floor, |(at, _)| at);
                if at < self.floor {
                    return None;
                }
                self.floor = at;
            }
            Effect::Forbidden(op) if self.surely_allows(op) => return None,
            Effect::Forbidden(_) => {}
        }
        Some(self)
    }

    /// Whether an operation leaves the state unchanged, so that it can be taken at once.
    fn is_untouched_by(&self, action: &Action) -> bool {
        match action.effect {
            Effect::Write(..) => false,
            Effect::Saw(saw) => saw.is_none() || self.revision.is_some(),
            Effect::Forbidden(_) => true,
        }
    }
}

/// A choice during the search, and its alternatives.
struct Choice {
    before: State,
    /// The operations taken since, to undo them.
    taken: Vec<usize>,
    others: Vec<usize>,
}

struct Search<'a> {
    actions: &'a [Action],
    /// The operations with a fixed position, in order.
    placed: Vec<usize>,
    /// The length of the completed prefix of `placed`.
    placed_done: usize,
    /// The length of the completed prefix of `actions`, ignoring unknown ones.
    front: usize,
    done: Vec<u64>,
    /// The operations that may take effect at any time, or never.
    unknown: Vec<usize>,
    /// The number of remaining other operations.
    left: usize,
}

/// Searches for an order of the operations, which are sorted by call.
pub(super) fn check(actions: &[Action], budget: usize) -> Verdict {
    let mut search = Search::new(actions);
    let (mut seen, mut choices) = (HashSet::new(), Vec::<Choice>::new());
    let (mut state, mut least_left) = (State::EMPTY, search.left);
    let mut taken = Vec::new();
    for _ in 0..budget {
        search.take_all_that_fit(&mut state, &mut taken);
        least_left = least_left.min(search.left);
        if search.left == 0 {
            return Verdict::Holds;
        }
        let mut others = Vec::new();
        if seen.insert((search.done.clone(), state)) {
            others = search.candidates(&state);
        }
        choices.push(Choice { before: state, taken: std::mem::take(&mut taken), others });
        // The next untried choice, here or further back.
        loop {
            let Some(choice) = choices.last_mut() else {
                return Verdict::Broken(actions.len() - search.unknown.len() - least_left);
            };
            if let Some(next) = choice.others.pop()
                && let Some(after) = choice.before.step(&actions[next])
            {
                search.mark(next);
                (state, taken) = (after, vec![next]);
                break;
            }
            if choice.others.is_empty() {
                search.give_back(&choice.taken);
                choices.pop();
            }
        }
    }
    Verdict::Unsettled
}

impl<'a> Search<'a> {
    fn new(actions: &'a [Action]) -> Search<'a> {
        let mut placed: Vec<usize> = (0..actions.len()).filter(|i| actions[*i].place.is_some()).collect();
        placed.sort_by_key(|i| (actions[*i].place, actions[*i].call));
        let unknown: Vec<usize> = (0..actions.len()).filter(|i| actions[*i].end == u64::MAX).collect();
        let left = actions.len() - unknown.len();
        let done = vec![0; actions.len().div_ceil(64)];
        Search { actions, placed, placed_done: 0, front: 0, done, unknown, left }
    }

    fn is_done(&self, i: usize) -> bool {
        self.done[i / 64] & 1 << (i % 64) != 0
    }

    fn mark(&mut self, i: usize) {
        self.done[i / 64] |= 1 << (i % 64);
        self.left -= usize::from(self.actions[i].end != u64::MAX);
        while self.placed.get(self.placed_done).is_some_and(|i| self.is_done(*i)) {
            self.placed_done += 1;
        }
        while self.front < self.actions.len() && (self.is_done(self.front) || self.actions[self.front].end == u64::MAX)
        {
            self.front += 1;
        }
    }

    fn give_back(&mut self, taken: &[usize]) {
        for i in taken {
            self.done[i / 64] &= !(1 << (i % 64));
            self.left += usize::from(self.actions[*i].end != u64::MAX);
            self.front = self.front.min(*i);
        }
        self.placed_done =
            self.placed.iter().take(self.placed_done).position(|i| !self.is_done(*i)).unwrap_or(self.placed_done);
    }

    /// The completed operations that may come next: they began before any remaining one ended.
    fn window(&self) -> (Vec<usize>, u64) {
        let (mut window, mut first_end) = (Vec::new(), u64::MAX);
        for i in self.front..self.actions.len() {
            let action = &self.actions[i];
            if action.call > first_end {
                break;
            }
            if !self.is_done(i) && action.end != u64::MAX {
                first_end = first_end.min(action.end);
                window.push(i);
            }
        }
        window.retain(|i| self.actions[*i].call <= first_end);
        (window, first_end)
    }

    /// Whether no other operation with a fixed position has to come first.
    fn is_in_place(&self, i: usize) -> bool {
        let next = self.placed.get(self.placed_done).and_then(|next| self.actions[*next].place);
        self.actions[i].place.is_none_or(|place| Some(place) == next)
    }

    fn take_all_that_fit(&mut self, state: &mut State, taken: &mut Vec<usize>) {
        loop {
            let window = self.window().0;
            // An operation without a position may need unknown writes that insert and delete the row below a read's revision.
            let has_unplaced = window.iter().any(|i| self.actions[*i].place.is_none());
            let fits = |i: &usize| {
                let action = &self.actions[*i];
                let next = state.step(action).filter(|_| self.is_in_place(*i) && state.is_untouched_by(action))?;
                (!has_unplaced || state.value.is_some() || next.floor == state.floor).then_some((*i, next))
            };
            let Some((i, next)) = window.iter().find_map(fits) else { return };
            self.mark(i);
            taken.push(i);
            *state = next;
        }
    }

    /// The operations to try next; the most likely one is last.
    fn candidates(&self, state: &State) -> Vec<usize> {
        let (window, first_end) = self.window();
        let fits = |i: &usize| !self.is_done(*i) && self.is_in_place(*i) && state.step(&self.actions[*i]).is_some();
        let unknown = self.unknown.iter().copied().filter(|i| self.actions[*i].call <= first_end && fits(i));
        let mut candidates: Vec<usize> = unknown.collect();
        // First those that make a completed operation possible.
        let leads_on = |i: &usize| {
            let after = state.step(&self.actions[*i]);
            let next = |w: &usize| self.is_in_place(*w) && after.is_some_and(|s| s.step(&self.actions[*w]).is_some());
            window.iter().any(next)
        };
        candidates.sort_by_cached_key(leads_on);
        candidates.extend(window.iter().copied().filter(fits));
        candidates
    }
}
