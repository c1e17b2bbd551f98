/**
 * Tries every order of events for a parent and its child, on the real pipelines and windows. Each has a sender of its own, which can
 * start again at any time. The store merges its two segments, takes a backup, and is restored. Offers arrive at any later time.
 */
import { admitSpans, inheritWindows, type SourceWindow, type SpanOffer } from 'isthmus/forwarding';
import { expect, it } from 'vitest';
import type { SpanAnswer } from '../../../src/forwarding/core/contract/span.js';
import { SizeGuess } from '../../../src/forwarding/core/flow/size-guess.js';
import { openerOf, routeOf } from '../../../src/forwarding/core/placing/route.js';
import { targetsOf } from '../../../src/forwarding/core/placing/targets.js';
import { Pipeline } from '../../../src/forwarding/core/sending/pipeline.js';
import { decideStart, firstMemory } from '../../../src/forwarding/core/starting/start.js';

const wholeReads = new SizeGuess({ nowMs: 0 }, true);
/** A record is its position. Even ones have a key in the lower half, and odd ones in the upper. */
const HOST = { hashOf: (id: number) => (id % 2) * 0x8000, positionOf: (id: number) => id, nowMs: 0 };
const SHARDS = [
  { source: 'parent', records: [0, 1], parents: [], ended: true },
  { source: 'child', records: [2, 3], parents: [{ source: 'parent' }], ended: false },
];
const ALL = { start: 0, end: 0xffff };
const LAYOUTS = [
  [
    { segmentId: 0, range: { start: 0, end: 0x7fff } },
    { segmentId: 1, range: { start: 0x8000, end: 0xffff } },
  ],
  [{ segmentId: 2, range: ALL }],
];

type Offer = SpanOffer<number>;

interface Data {
  readonly epoch: number;
  /** By the id of the segment. */
  readonly windows: readonly (readonly SourceWindow[])[];
  /** For each key: the record that must be stored next. */
  readonly next: readonly number[];
}

interface State {
  readonly data: Data;
  readonly backup: Data | 'none' | 'used';
  /** The offers that each sender has in flight. A sender learns of a restore only by starting again. */
  readonly senders: readonly (readonly Offer[])[];
}

/** Returns the number of states. Throws if one of them has a wrong record, or cannot get all records. */
function explore(sent: (offer: Offer) => Offer): number {
  function store(data: Data, offer: Offer): { data: Data; answer?: SpanAnswer | undefined } {
    const before = data.windows[offer.segmentId] ?? [];
    if (!LAYOUTS[data.epoch]?.some(({ segmentId }) => segmentId === offer.segmentId)) return { data };
    const { batches, windows, answers } = admitSpans([sent(offer)], before, HOST);
    const next = [...data.next];
    for (const id of batches.flatMap(({ records }) => records)) {
      if (id !== next[id % 2]) throw new Error(`record ${id} is stored twice or out of order: ${JSON.stringify(data)}`);
      next[id % 2] = id + 2;
    }
    const after = SHARDS.flatMap(({ source }) => [...windows, ...before].find((one) => one.source === source) ?? []);
    return { data: { ...data, next, windows: data.windows.with(offer.segmentId, after) }, answer: answers[0] };
  }

  /** Asks the segments, and then opens the missing windows or sends the log. */
  function start(data: Data, { source, records, parents, ended }: (typeof SHARDS)[number]): Offer[] {
    const route = routeOf({ source }, targetsOf(LAYOUTS[data.epoch] ?? []));
    const openers = (kind: 'isQuestion' | 'isFirst') =>
      route.segments.map((target) => openerOf<number, number[]>(route, target, kind, -1n, parents));
    const answers = openers('isQuestion').map((offer) => store(data, offer).answer ?? expect.unreachable());
    const { step } = decideStart(firstMemory(-1n), { origin: { source }, savesCursors: false, route, answers });
    if (step.type !== 'copy') return step.type === 'wait' ? [] : openers('isFirst');
    const pipeline = new Pipeline<number, number[]>(route, step.positions, true);
    pipeline.add({ records: records.filter((id) => id > pipeline.readTo), bytes: 1, ended }, HOST, wholeReads);
    pipeline.check();
    return pipeline.lanes.map((lane) => pipeline.offerOf(lane, lane.take(0, false) ?? expect.unreachable()));
  }

  function following(state: State): State[] {
    const { data, backup, senders } = state;
    const states: State[] = [];
    if (data.epoch === 0) {
      const merged = inheritWindows(data.windows.flat(), ALL).sort((a, b) => b.source.localeCompare(a.source));
      states.push({ ...state, data: { ...data, epoch: 1, windows: [[], [], merged] } });
    }
    if (backup === 'none') states.push({ ...state, backup: data });
    else if (backup !== 'used') states.push({ ...state, data: backup, backup: 'used' });
    for (const [i, shard] of SHARDS.entries()) {
      const offers = senders[i] ?? [];
      states.push({ ...state, senders: senders.with(i, start(data, shard)) });
      for (const [index, offer] of offers.entries()) {
        const rest = senders.with(i, offers.toSpliced(index, 1));
        states.push({ ...state, data: store(data, offer).data, senders: rest });
      }
    }
    return states;
  }

  const data = { epoch: 0, windows: [[], [], []], next: [0, 1] };
  const states: State[] = [{ data, backup: 'none', senders: [[], []] }];
  const ids = new Map<object, number>();
  const idsOfTexts = new Map<string, number>();
  const idOf = (part: object | string) => {
    if (typeof part === 'string') return part;
    const text = ids.has(part) ? '' : JSON.stringify(part);
    if (text !== '') ids.set(part, idsOfTexts.get(text) ?? idsOfTexts.set(text, idsOfTexts.size).size - 1);
    return ids.get(part);
  };
  const nameOf = (state: State) => [state.data, state.backup, ...state.senders].map(idOf).join();
  const indexes = new Map([[nameOf(states[0] as State), 0]]);
  const predecessors: number[][] = [[]];
  for (const [from, state] of states.entries()) {
    for (const next of following(state)) {
      const name = nameOf(next);
      if (!indexes.has(name)) {
        indexes.set(name, states.push(next) - 1);
        predecessors.push([]);
      }
      predecessors[indexes.get(name) ?? 0]?.push(from);
    }
  }
  const isComplete = ({ data, backup }: State) => backup === 'used' && Math.min(...data.next) === 4;
  const canComplete = new Set(states.flatMap((state, index) => (isComplete(state) ? [index] : [])));
  for (const index of canComplete) for (const from of predecessors[index] ?? []) canComplete.add(from);
  if (canComplete.size < states.length) throw new Error('some state never gets all records');
  return states.length;
}

it('every order of a parent, a child, a merge and a restore stores each record once and in order', () => {
  expect(explore((offer) => offer)).toBeGreaterThan(5_000);
});

it.each([
  ['not at all', (offer: Offer) => ({ ...offer, parents: undefined })],
  ['only when it is asked', (offer: Offer) => (offer.isQuestion ? offer : { ...offer, parents: undefined })],
])('some order stores the child first if the store checks the parents %s', (_, sent) => {
  expect(() => explore(sent)).toThrow(/record [23] is stored twice or out of order/);
});
