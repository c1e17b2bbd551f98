/** The laws of `admitSpan` and `admitSpans` alone. They compare each answer with a model that has a position for each hash. */
import * as fc from 'fast-check';
import type { SpanOffer } from '../../forwarding/core/index.js';
import { contains, FULL_RANGE, type HashRange, overlaps } from '../../modules/ring/index.js';
import { check, checkEqual, needed } from '../suite/index.js';
import { BOUNDARIES, type Forwarding, HASHES, type Item, Store } from './forwarding-model.js';
import { type Law, picked } from './law.js';

const KEYS = HASHES.filter((hash) => hash !== undefined);
const [LOWER, UPPER] = [
  { start: 0, end: 0x7fff },
  { start: 0x8000, end: 0xffff },
];
const HOUR_MS = 3_600_000;

/** The log of each source. Each hash is in it three times, so each short span has several segments. */
const LOG: readonly Item[] = [0, 1, 2]
  .flatMap(() => HASHES)
  .map((_, id) => {
    return { source: 'a', hash: picked(HASHES, 7 * id), id };
  });

/** What the segments have of each source, by hash. */
class Model {
  known = new Map<string, { readonly has: number; readonly hasEnded: boolean }>();

  constructor(private readonly base: bigint) {}

  /** The lowest position of a source in a range, among the hashes that have one. */
  lowest(source: string, range: HashRange): number | undefined {
    const all = KEYS.filter((hash) => contains(range, hash)).flatMap(
      (hash) => this.known.get(`${source} ${hash}`)?.has ?? [],
    );
    return all.length === 0 ? undefined : Math.min(...all);
  }

  /** An offer near to what the segment has. `ahead` is 0 for the next span, less for an overlap, and more for a gap. */
  offerOf(source: string, segmentId: number, range: HashRange, step: Step): SpanOffer<Item> {
    const after = Math.max(-1, (this.lowest(source, range) ?? -1) + step.ahead);
    const upTo = after + step.length;
    const records = LOG.filter(({ id, hash = 0 }) => after < id && id <= upTo && contains(range, hash));
    const text = (id: number) => `${this.base + BigInt(id)}`;
    return { source, segmentId, range, after: text(after), upTo: text(upTo), isFirst: step.isFirst, records };
  }

  /** Applies an offer, and returns the answer and the ids of the records that it must give. */
  admit(offer: SpanOffer<Item>): { answer: unknown; ids: number[] } {
    const { source, isFirst, isQuestion, ended = false, parents = [] } = offer;
    const [after, upTo] = [offer.after, offer.upTo].map((text) => Number(BigInt(text) - this.base)) as [number, number];
    const hashes = KEYS.filter((hash) => contains(offer.range, hash));
    const stateOf = (hash: number, name = source) => this.known.get(`${name} ${hash}`);
    const unknown = hashes.filter((hash) => stateOf(hash) === undefined);
    const isOpen = (hash: number) =>
      parents.some((one) => contains(one.range, hash) && !stateOf(hash, one.source)?.hasEnded);
    if (unknown.some(isOpen)) return { answer: 'parents', ids: [] };
    if (unknown.length > 0 && !isFirst) return { answer: 'unknownSource', ids: [] };
    for (const hash of unknown) this.known.set(`${source} ${hash}`, { has: after, hasEnded: false });
    const hasOf = (hash: number) => stateOf(hash)?.has ?? after;
    const isTaken = !isQuestion && hashes.every((hash) => hasOf(hash) >= after);
    const ids = isTaken ? offer.records.filter(({ id, hash = 0 }) => id > hasOf(hash)).map(({ id }) => id) : [];
    for (const hash of isTaken ? hashes : []) {
      if (hasOf(hash) < upTo || (ended && hasOf(hash) === upTo))
        this.known.set(`${source} ${hash}`, { has: upTo, hasEnded: ended });
    }
    return { answer: `${this.base + BigInt(Math.min(...hashes.map(hasOf)))}`, ids };
  }
}

interface Step {
  readonly ahead: number;
  readonly length: number;
  readonly isFirst: boolean;
}

const arbStep = () => ({
  ahead: fc.constantFrom(0, 0, 0, 0, -1, -4, 1, 4),
  length: fc.constantFrom(5, 9, 0, 1, 2, 12),
  isFirst: fc.constantFrom(true, true, false),
});
const arbBase = () => fc.constantFrom(0n, 2n ** 53n - 5n, 10n ** 55n);
const clipped = (a: HashRange, b: HashRange) => ({ start: Math.max(a.start, b.start), end: Math.min(a.end, b.end) });
const takeIds = (store: Store) => store.log.splice(0).map(({ record }) => record.id);
const textOf = ({ source, after, upTo, range }: SpanOffer<Item>) =>
  `${source} after ${after} up to ${upTo} in ${range.start}..${range.end}`;
const gistOf = (answer: string | { readonly has: string; readonly lacks?: string }) =>
  typeof answer === 'string' ? answer : (answer.lacks ?? answer.has);

export function spanWindowLaws(tested: Forwarding, law: Law): void {
  const reach = fc.constantFrom(
    FULL_RANGE,
    FULL_RANGE,
    FULL_RANGE,
    { start: 0x4000, end: 0xbfff },
    { start: 0x5555, end: 0x7fff },
  );
  const steps = fc.array(fc.record({ ...arbStep(), reach }), { minLength: 3, maxLength: 5 });
  const rounds = fc.array(fc.record({ steps, cut: fc.subarray(BOUNDARIES) }), { minLength: 2, maxLength: 6 });
  law(
    'through any splits and merges, spans store exactly their new records, or none after a gap',
    fc.tuple(rounds, arbBase()),
    async (input) => {
      const [store, model] = [new Store(tested, BOUNDARIES), new Model(input[1])];
      store.base = input[1];
      for (const { steps, cut } of input[0]) {
        for (const [i, { segmentId, range }] of store.active.entries()) {
          const step = picked(steps, i);
          if (!overlaps(range, step.reach)) continue;
          const offer = model.offerOf('a', segmentId, clipped(range, step.reach), step);
          const found = { answer: gistOf(await store.storeSpan(offer)), ids: takeIds(store) };
          checkEqual(found, model.admit(offer), `the span of ${textOf(offer)} has a wrong result`);
        }
        await store.change(cut);
      }
    },
  );

  const empty = { source: 'a', segmentId: 0, after: '-1', upTo: '-1', records: [] };
  const others = fc.record({ partitions: fc.constantFrom(undefined, 2, 3), at: fc.nat(1), position: fc.nat(40) });
  law('a window of batches, or of another number of partitions, says nothing about a span', others, async (input) => {
    const { at, position } = input;
    const store = new Store(tested, 5);
    const address = { ...empty, segmentId: at, range: { start: at, end: at }, partitions: 5 };
    const { partitions = 5 } = input;
    if (input.partitions === undefined) await store.store({ ...address, position });
    else await store.storeSpan({ ...address, partitions, upTo: `${position}`, isFirst: true });
    const records = [3, 8].map((id) => ({ source: 'a', hash: 5 * id + at, id }));
    const offer = { ...address, upTo: '9', records, isFirst: false };
    checkEqual(await store.storeSpan(offer), 'unknownSource', 'the old window is taken for that of this span');
    await store.storeSpan({ ...offer, upTo: '3', records: records.slice(0, 1), isFirst: true });
    checkEqual(
      [await store.storeSpan(offer), takeIds(store)],
      [{ has: '9' }, [3, 8]],
      'the source does not begin anew',
    );
  });

  const mixed = fc.record({ at: fc.nat(1), position: fc.nat(40), times: fc.tuple(fc.nat(3), fc.nat(3)) });
  law(
    'a merge keeps the span of one parent beside the batch of the other, and no time goes back',
    mixed,
    async (input) => {
      const { at, position, times } = input;
      const store = new Store(tested, [UPPER.start]);
      const [own, other] = at === 0 ? [LOWER, UPPER] : [UPPER, LOWER];
      await store.store({ source: 'a', segmentId: 1 - at, range: other, position, records: [] });
      for (const nowMs of times) {
        store.nowMs = nowMs;
        await store.storeSpan({ ...empty, segmentId: at, range: own, upTo: '7', isFirst: true });
      }
      await store.change([]);
      checkEqual(store.active[0]?.windows.get('a')?.seenAtMs, Math.max(...times), 'a living source could be forgotten');
      const ask = (range: HashRange) => store.storeSpan({ ...empty, segmentId: 2, range, isFirst: false });
      checkEqual([await ask(own), await ask(other)], [{ has: '7' }, 'unknownSource'], 'the merged window is wrong');
    },
  );
}

export function transactionLaws(tested: Forwarding, law: Law): void {
  /** The child has two parents, as after a merge of the source. */
  const REACHES: Readonly<Record<string, HashRange>> = { lower: LOWER, upper: UPPER, child: FULL_RANGE };
  const step = fc.record({
    ...arbStep(),
    source: fc.constantFrom('lower', 'upper', 'child'),
    kind: fc.constantFrom('ended', 'ended', 'span', 'question'),
  });
  const round = fc.record({
    steps: fc.array(fc.array(step, { minLength: 1, maxLength: 5 }), { minLength: 1, maxLength: 3 }),
    cut: fc.subarray([0x4000, 0x8000]),
    event: fc.constantFrom('none', 'none', 'backup', 'restore'),
  });
  const rounds = fc.array(round, { minLength: 3, maxLength: 8 });
  law(
    'a segment opens a child only where its parents have ended, also after merges and restores',
    rounds,
    async (input) => {
      const [store, model] = [new Store(tested, [0x4000, 0x8000]), new Model(0n)];
      let backup = { restore: await store.backUp(), known: new Map(model.known) };
      for (const { steps, cut, event } of input) {
        for (const [i, { segmentId, range }] of store.active.entries()) {
          const reaching = (source: string) =>
            overlaps(range, REACHES[source] as HashRange)
              ? [{ source, range: clipped(range, REACHES[source] as HashRange) }]
              : [];
          const offers: SpanOffer<Item>[] = [];
          const expected = picked(steps, i).flatMap(({ source, kind, ...step }) =>
            reaching(source).map((own) => {
              const isQuestion = kind === 'question';
              const span = model.offerOf(
                source,
                segmentId,
                own.range,
                isQuestion ? { ...step, length: 0, isFirst: false } : step,
              );
              const hasParents = source === 'child' && (isQuestion || span.isFirst);
              const offer = {
                ...span,
                isQuestion,
                ended: kind === 'ended',
                ...(hasParents && { parents: ['lower', 'upper'].flatMap(reaching) }),
              };
              offers.push(offer);
              return model.admit(offer);
            }),
          );
          if (offers.length === 0) continue;
          const answers = await store.storeSpans(segmentId, offers, Object.keys(REACHES));
          const what = `the transaction with ${offers.map(textOf).join(', and ')}`;
          checkEqual(
            [answers].flat().map(gistOf),
            expected.map(({ answer }) => answer),
            `${what} gets wrong answers`,
          );
          checkEqual(
            takeIds(store),
            expected.flatMap(({ ids }) => ids),
            `${what} stores the wrong records`,
          );
        }
        await store.change(cut);
        if (event === 'restore') {
          await backup.restore();
          model.known = backup.known;
        }
        if (event !== 'none') backup = { restore: await store.backUp(), known: new Map(model.known) };
      }
    },
  );

  const admit = (...args: Parameters<NonNullable<Forwarding['admitSpans']>>) =>
    needed(tested.admitSpans?.(...args), 'admitSpans');
  const host = (nowMs: number) => ({ hashOf: () => 0, positionOf: () => 0, nowMs });
  const idle = fc.record({
    has: fc.nat(99),
    partitions: fc.constantFrom(undefined, 3),
    ended: fc.boolean(),
    isQuestion: fc.boolean(),
  });
  law(
    'an idle check writes a window only once an hour, and a question names an old number of partitions',
    idle,
    async (input) => {
      const { partitions, isQuestion } = input;
      const has = `${input.has}`;
      const offer = {
        source: 'a',
        segmentId: 0,
        range: { start: 0, end: 0 },
        partitions,
        after: has,
        upTo: has,
        isFirst: false,
        records: [],
      };
      const { windows } = await admit([{ ...offer, isFirst: true, ended: input.ended }], [], host(1_000));
      for (const [pausedMs, times] of [
        [HOUR_MS - 1, []],
        [HOUR_MS, [HOUR_MS + 1_000]],
      ] as const) {
        const later = await admit([{ ...offer, isQuestion }], windows, host(1_000 + pausedMs));
        checkEqual(later.answers, [{ has }], 'an idle check gets a wrong answer');
        checkEqual(
          later.windows.map(({ seenAtMs }) => seenAtMs),
          times,
          `the wrong windows are written after ${pausedMs} ms`,
        );
      }
      const grown = await admit([{ ...offer, partitions: 4, isQuestion }], windows, host(2 * HOUR_MS));
      const expected = isQuestion ? { has, lacks: 'partitions', partitions } : 'unknownSource';
      checkEqual(grown.answers, [expected], 'the window of another number of partitions gets a wrong answer');
      check(grown.windows.length === 0, 'an offer without a window changes one');
      const child = {
        ...offer,
        source: 'b',
        partitions: 4,
        isFirst: true,
        parents: [{ source: 'a', range: offer.range }],
      };
      const [answer = 'none'] = (await admit([child], windows, host(0))).answers;
      checkEqual(gistOf(answer), 'parents', 'a parent counts that has ended under another number of partitions');
    },
  );
}
