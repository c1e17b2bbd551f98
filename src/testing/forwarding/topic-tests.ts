/** The tests of `storeSpans`: offers that share a transaction, questions, and parents before their children. */
import type { SpanOffer } from '../../forwarding/core/index.js';
import { failEachStep } from '../steps.js';
import { check, checkEqual, needed, rejects } from '../suite/index.js';
import { MANY_SOURCES } from './common-tests.js';
import { insist, type SpanTests, type TopicStore } from './span-trial.js';
import type { Trial } from './trial.js';

type TopicTrial<Item> = Trial<Item, TopicStore<Item>, SpanOffer<Item>>;

const LACKS_PARENTS = { has: '-1', lacks: 'parents' };
const OPENS_EARLY = "a child's window opens before its parent has ended, or the answer loses `lacks`";
const STAYS_SHUT = '`ended` does not reach the window, or the windows of the parents are not read';

export function topicTests<Item>(it: SpanTests<Item, TopicStore<Item>>): void {
  sharingTests(it);
  parentTests(it);

  it('a question gets the position of a source, and changes nothing', async ({ trial, destination }) => {
    const [offer] = await trial.offersOf(0);
    const question = { ...offer, isQuestion: true, isFirst: false, records: [] };
    const rule = '`isQuestion` does not reach admitSpans';
    await expectAnswers(destination, [question], () => 'unknownSource', 'a question opens a window');
    await trial.push(0);
    await expectAnswers(destination, [{ ...question, upTo: '1000' }], () => ({ has: offer.upTo }), rule);
    await trial.expect([0], 'a question changes a window');
    const { partitions, upTo: has } = offer;
    if (partitions === undefined) return;
    const grown = { ...question, partitions: partitions + 1 };
    const answer = { has, lacks: 'partitions', partitions };
    await expectAnswers(destination, [grown], () => answer, 'the answer loses `lacks` or `partitions`');
  });
}

function sharingTests<Item>(it: SpanTests<Item, TopicStore<Item>>): void {
  it('one transaction stores the offers of many sources', async ({ trial, destination }) => {
    const sources = Array.from({ length: MANY_SOURCES }, (_, i) => `shard-${i}`);
    const rule = 'a transaction does not read or write all its windows and batches, or reorders its answers';
    for (const position of [0, 0, 1, 1])
      await expectAnswers(destination, await offersOf(trial, position, sources, 1), stored, rule);
    await trial.expect(
      [0, 1].flatMap((position) => sources.map((source) => [position, source] as const)),
      rule,
    );
  });

  it('each offer of a transaction gets its own answer, and sees the earlier ones', async ({ trial, destination }) => {
    const [first, second, third] = [await trial.offersOf(0), await trial.offersOf(1), await trial.offersOf(2)];
    for (const [i, offer] of first.entries()) {
      const [next = offer, last = offer] = [second[i], third[i]];
      const offers = [next, offer, last, offer, next];
      const answers = ['unknownSource', stored(offer), stored(offer), stored(offer), stored(next)];
      const rule = 'the offers of one source in a transaction are not decided in their order';
      checkEqual(await insist(() => destination.storeAll(offers)), answers, rule);
    }
    await trial.expect([0, 1], 'a transaction does not store exactly the batches of admitSpans');
  });

  it('calls for all segments overlap, and each gets its own answers', async ({ trial, destination }) => {
    const rounds = [await offersOf(trial, 0, ['a', 'b']), await offersOf(trial, 0, ['c', 'b', 'a'])];
    const calls = rounds.flatMap(bySegment);
    const outcomes = await Promise.allSettled(calls.map((offers) => destination.storeAll(offers)));
    for (const [i, outcome] of outcomes.entries()) {
      if (outcome.status === 'fulfilled')
        checkEqual(outcome.value, calls[i]?.map(stored), 'a call gets the answers of another');
    }
    for (const source of ['a', 'b', 'c']) await trial.push(0, source);
    await trial.expectInAnyOrder([0, [0, 'b'], [0, 'c']], 'calls that overlap do not see the windows of each other');
  });

  it('a transaction with an invalid offer stores nothing', async ({ trial, destination }) => {
    const [[offer], [other]] = [await trial.offersOf(0), await trial.offersOf(0, 'b')];
    const call = destination.storeAll([offer, { ...other, after: '5', upTo: '4' }]);
    check(await rejects(call), 'an error of admitSpans is reported as success');
    await trial.expect([], 'the offers of a call are not in one transaction');
    await trial.push(0);
    await trial.expect([0], 'a failed transaction leaves a window');
  });

  it(
    'the offers of several sources are all stored, or none, if a statement fails',
    failEachStep(async ({ trial, destination, idsIn }, failing) => {
      const [offers = []] = bySegment(await offersOf(trial, 0, ['a', 'b', 'c']));
      const outcome = await failing(() => destination.storeAll(offers));
      const { length } = await idsIn(await trial.first());
      const isWhole = length === offers.flatMap(({ records }) => records).length;
      check(isWhole || outcome === undefined, 'a failure is reported as success');
      check(isWhole || length === 0, 'the offers of a call are not in one transaction');
      for (const source of ['a', 'b', 'c']) await trial.push(0, source);
      await trial.expect([0, [0, 'b'], [0, 'c']], 'the records and their windows are not in one transaction');
    }),
  );
}

function parentTests<Item>(it: SpanTests<Item, TopicStore<Item>>): void {
  it('a child is stored only after all its parents have ended', async ({ trial, destination, reopen }) => {
    const other = (await reopen?.()) ?? destination;
    for (const source of ['a', 'b']) trial.batchOf(0, source);
    const child = await childOf(trial, ['a', 'b']);
    const questions = child.map((offer) => ({ ...offer, isQuestion: true, isFirst: false, records: [] }));
    for (const source of ['a', 'b']) {
      await expectAnswers(destination, child, () => LACKS_PARENTS, OPENS_EARLY);
      await trial.push(0, source);
      await expectAnswers(destination, [...questions, ...child], () => LACKS_PARENTS, OPENS_EARLY);
      await expectAnswers(other, await endsOf(trial, source), stored, STAYS_SHUT);
    }
    await trial.expect([0, [0, 'b']], OPENS_EARLY);
    await expectAnswers(destination, questions, () => 'unknownSource', STAYS_SHUT);
    await expectAnswers(destination, child, stored, STAYS_SHUT);
    await trial.expect([0, [0, 'b'], [0, 'child']], 'a refused child leaves a window');
  });

  it('many children find their parents, each in the range that they share', async ({ trial, destination }) => {
    const [offer] = await trial.offersOf(0);
    const { start, end } = offer.range;
    const range = { start, end: (start + end) >> 1 };
    const empty = { ...offer, records: [] };
    const parents = Array.from({ length: MANY_SOURCES }, (_, i) => ({ source: `parent-${i}`, range }));
    const ends = parents.map((parent) => ({ ...empty, ...parent, ended: true }));
    await expectAnswers(destination, ends, stored, STAYS_SHUT);
    const children = parents.map((parent, i) => ({ ...empty, source: `child-${i}`, parents: [parent] }));
    await expectAnswers(destination, children, stored, STAYS_SHUT);
  });

  it('both halves of a split know that a parent has ended', async ({ trial, destination, split }) => {
    const change = needed(split, 'split');
    for (const source of ['a', 'b']) await trial.push(0, source);
    await expectAnswers(destination, await endsOf(trial, 'a'), stored, STAYS_SHUT);
    await change(await trial.first());
    await trial.pruneSealed();
    await expectAnswers(destination, await childOf(trial, ['b']), () => LACKS_PARENTS, OPENS_EARLY);
    await expectAnswers(destination, await childOf(trial, ['a']), stored, 'a new segment does not inherit an end');
    await trial.expect([0, [0, 'b'], [0, 'child']], 'a child is not stored once, after its parent');
  });

  it('a merged segment knows in which half a parent has ended', async ({ trial, destination, merge }) => {
    const change = needed(merge, 'merge');
    const [lower, upper] = await trial.pair();
    for (const source of ['a', 'b']) await trial.push(0, source);
    const ends = [...(await endsOf(trial, 'a')), ...(await endsOf(trial, 'b')).slice(0, 1)];
    await expectAnswers(destination, ends, stored, STAYS_SHUT);
    await change(lower.segmentId, upper.segmentId);
    await trial.pruneSealed();
    await expectAnswers(destination, await childOf(trial, ['b']), () => LACKS_PARENTS, OPENS_EARLY);
    await expectAnswers(destination, await endsOf(trial, 'b'), stored, STAYS_SHUT);
    const child = await childOf(trial, ['a', 'b']);
    await expectAnswers(destination, child, stored, 'a new segment does not inherit an end');
    await trial.expect([0, [0, 'b'], [0, 'child']], 'a child is not stored once, after its parents');
  });

  it('after a restore, a child waits for its parent again', async ({ trial, destination, backUp }) => {
    await trial.push(0);
    const restore = await needed(backUp, 'backUp')();
    const copyRest = async () => {
      const last = (await trial.offersOf(1)).map((offer) => ({ ...offer, ended: true }));
      await expectAnswers(destination, last, stored, STAYS_SHUT);
      await expectAnswers(destination, await childOf(trial, ['a']), stored, STAYS_SHUT);
    };
    await copyRest();
    await restore();
    const rule = 'the store remembers a window that a restore has taken back';
    await expectAnswers(destination, await trial.offersOf(1, 'child'), () => 'unknownSource', rule);
    await expectAnswers(destination, await childOf(trial, ['a']), () => LACKS_PARENTS, rule);
    await copyRest();
    await trial.expect([0, 1, [0, 'child']], 'the records and their windows are not restored together');
  });
}

const stored = ({ upTo }: { readonly upTo: string }) => ({ has: upTo });

/** The offers of one batch of each source, for all segments. */
async function offersOf<Item>(trial: TopicTrial<Item>, position: number, sources: readonly string[], count?: number) {
  const [targets, offers] = [await trial.targets(), [] as SpanOffer<Item>[]];
  for (const source of sources) offers.push(...trial.divide(trial.batchOf(position, source, count), targets));
  return offers;
}

/** The empty offers which say that a source ends with its first batch. */
async function endsOf<Item>(trial: TopicTrial<Item>, source: string): Promise<SpanOffer<Item>[]> {
  const offers = await trial.offersOf(0, source);
  return offers.map((offer) => ({ ...offer, after: offer.upTo, isFirst: false, ended: true, records: [] }));
}

/** The first offers of the source `child`. */
async function childOf<Item>(trial: TopicTrial<Item>, parents: readonly string[]): Promise<SpanOffer<Item>[]> {
  const offers = await trial.offersOf(0, 'child');
  return offers.map((offer) => ({ ...offer, parents: parents.map((source) => ({ source, range: offer.range })) }));
}

function bySegment<Item>(offers: readonly SpanOffer<Item>[]): SpanOffer<Item>[][] {
  const ids = new Set(offers.map(({ segmentId }) => segmentId));
  return Array.from(ids, (id) => offers.filter(({ segmentId }) => segmentId === id));
}

/** Stores the offers with one call for each segment, and compares each answer. */
async function expectAnswers<Item>(
  to: TopicStore<Item>,
  offers: readonly SpanOffer<Item>[],
  answerTo: (offer: SpanOffer<Item>) => unknown,
  rule: string,
): Promise<void> {
  for (const own of bySegment(offers)) {
    const answers = await insist(() => to.storeAll(own));
    for (const [i, offer] of own.entries())
      checkEqual(
        answers === 'sealed' ? answers : answers[i],
        answerTo(offer),
        `${rule}; the answer to ${offer.source}`,
      );
  }
}
