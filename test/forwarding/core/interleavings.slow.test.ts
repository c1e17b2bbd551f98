/**
 * Tries every order of events on the real pipelines and windows. Two senders forward one log in three overlapping spans, while the
 * store splits once, merges once and loses one answer. Orders that lead to the same state continue as one.
 */
import { admitSpan, type HashRange, inheritWindows, type SourceWindow } from 'isthmus/forwarding';
import { expect, it } from 'vitest';
import { SizeGuess } from '../../../src/forwarding/core/flow/size-guess.js';
import { openerOf, routeOf } from '../../../src/forwarding/core/placing/route.js';
import { type Target, targetsOf } from '../../../src/forwarding/core/placing/targets.js';
import { Pipeline } from '../../../src/forwarding/core/sending/pipeline.js';
import type { Span, SpanLane } from '../../../src/forwarding/core/sending/span-lane.js';

const wholeReads = new SizeGuess({ nowMs: 0 }, true);
/** A record is its position. Even ones have a key in the lower half, and odd ones in the upper. */
const RECORDS = [0, 1, 2, 3];
const HOST = { hashOf: (id: number) => (id % 2) * 0x8000, positionOf: (id: number) => id, nowMs: 0 };
/** Where the reads of each sender end: the spans are 0..1 and 2..3, and 0..2. */
const READ_ENDS = [[1, 3], [2]];
const ALL = { start: 0, end: 0xffff };
const LAYOUTS: { segmentId: number; range: HashRange }[][] = [
  [{ segmentId: 0, range: ALL }],
  [
    { segmentId: 1, range: { start: 0, end: 0x7fff } },
    { segmentId: 2, range: { start: 0x8000, end: 0xffff } },
  ],
  [{ segmentId: 3, range: ALL }],
];

type Admit = typeof admitSpan<number>;

/** A sender is the layout of its pipeline, and the answers that this has got: each with the index of its offer among those in flight. */
interface Sender {
  readonly epoch: number;
  readonly answers: readonly (readonly [offer: number, has: string])[];
}

interface State {
  readonly epoch: number;
  readonly windows: Readonly<Record<number, SourceWindow | undefined>>;
  /** For each key: the record that must be stored next. */
  readonly next: readonly number[];
  readonly hasLost: boolean;
  readonly senders: readonly Sender[];
}

/** Gives the answers to a new pipeline. Returns its offers in flight and its cursor. */
function replay({ epoch, answers }: Sender, readEnds: readonly number[]) {
  const route = routeOf({ source: 'a' }, targetsOf(LAYOUTS[epoch] ?? []));
  const unopened = [...route.segments];
  const positions: bigint[] = [];
  let at = 0;
  for (; unopened.length > 0 && at < answers.length; at++) {
    const [index, has] = answers[at] ?? expect.unreachable();
    if (has !== 'lost') positions[route.segments.indexOf(unopened.splice(index, 1)[0] as Target)] = BigInt(has);
  }
  const opening = `${epoch} ${positions}`;
  if (unopened.length > 0) {
    const offers = unopened.map((target) => openerOf<number, number[]>(route, target, 'isFirst', -1n, []));
    return { offers, cursor: -1n, name: opening };
  }

  const pipeline = new Pipeline<number, number[]>(route, positions, false);
  const flying: { lane: SpanLane<number, number[]>; span: Span<readonly number[]> }[] = [];
  const send = () => {
    for (const lane of pipeline.lanes) {
      const take = () => lane.take(1e6, pipeline.lanes.length > 1);
      for (let span = take(); span !== undefined; span = take()) flying.push({ lane, span });
    }
    flying.sort((a, b) => a.lane.target.segmentId - b.lane.target.segmentId);
  };
  // As in the loop, each read is sent before the next one.
  for (const end of readEnds) {
    pipeline.add({ records: RECORDS.filter((id) => id > pipeline.readTo && id <= end), bytes: 1 }, HOST, wholeReads);
    send();
  }
  /** Lanes do not affect each other, so the order of answers counts only within a lane. */
  const histories = pipeline.lanes.map((): string[] => []);
  for (const [index, has] of answers.slice(at)) {
    const { lane, span } = flying.splice(index, 1)[0] ?? expect.unreachable();
    histories[pipeline.lanes.indexOf(lane)]?.push(`${span.after} ${span.upTo} ${has}`);
    if (has !== 'lost' && !pipeline.answer(lane, span, BigInt(has))) throw new Error('a sender finds a restore');
    if (has === 'lost' && lane.fail()) lane.resume();
    send();
  }
  const offers = flying.map(({ lane, span }) => pipeline.offerOf(lane, span));
  return { offers, cursor: pipeline.cursor, name: JSON.stringify([opening, histories]) };
}

/** Returns the number of orders. Throws if one of them stores a wrong record, confirms too early, or ends incomplete. */
function explore(admit: Admit): number {
  const orders = new Map<string, number>();
  const replayed = new WeakMap<Sender, ReturnType<typeof replay>>();

  function visit(state: State): number {
    const views = state.senders.map((sender, i) => {
      const view = replayed.get(sender) ?? replay(sender, READ_ENDS[i] ?? []);
      replayed.set(sender, view);
      return { ...sender, ...view };
    });
    const name = JSON.stringify({ ...state, senders: views.map((view) => view.name) });
    const known = orders.get(name);
    if (known !== undefined) return known;

    const following: State[] = [];
    const layout = LAYOUTS[state.epoch + 1];
    if (layout !== undefined) {
      const parents = Object.values(state.windows).filter((window) => window !== undefined);
      const windows = layout.map(({ segmentId, range }) => [segmentId, inheritWindows(parents, range)[0]]);
      following.push({ ...state, epoch: state.epoch + 1, windows: Object.fromEntries(windows) });
    }
    for (const [i, { epoch, answers, offers, cursor }] of views.entries()) {
      if (cursor >= Math.min(...state.next)) throw new Error(`a cursor skips a record: ${name}`);
      if (epoch < state.epoch) {
        // Its offers meet a seal, and it begins a new pipeline.
        if (offers.length > 0)
          following.push({ ...state, senders: state.senders.with(i, { epoch: state.epoch, answers: [] }) });
        continue;
      }
      for (const [index, offer] of offers.entries()) {
        const { records = [], window, answer } = admit(offer, state.windows[offer.segmentId], HOST);
        if (answer === 'unknownSource') throw new Error(`a segment has forgotten the source: ${name}`);
        const next = [...state.next];
        for (const id of records) {
          if (id !== next[id % 2]) throw new Error(`record ${id} is stored twice or after a gap: ${name}`);
          next[id % 2] = id + 2;
        }
        const windows = { ...state.windows, [offer.segmentId]: window };
        for (const has of state.hasLost ? [answer.has] : [answer.has, 'lost']) {
          const senders = state.senders.with(i, { epoch, answers: [...answers, [index, has]] });
          following.push({ ...state, windows, next, senders, hasLost: state.hasLost || has === 'lost' });
        }
      }
    }
    if (following.length === 0 && Math.min(...state.next) < RECORDS.length)
      throw new Error(`a record is missing: ${name}`);
    const count = following.length === 0 ? 1 : following.reduce((sum, one) => sum + visit(one), 0);
    orders.set(name, count);
    return count;
  }

  const senders = READ_ENDS.map(() => ({ epoch: 0, answers: [] }));
  return visit({ epoch: 0, windows: {}, next: [0, 1], hasLost: false, senders });
}

it('every order of two senders, a split, a merge and a lost answer stores each record once and in order', () => {
  expect(explore(admitSpan)).toBeGreaterThan(1e9);
});

it('some order skips a record if the store does not check for gaps', () => {
  expect(() => explore((offer, ...rest) => admitSpan({ ...offer, after: '-1' }, ...rest))).toThrow(/after a gap/);
});
