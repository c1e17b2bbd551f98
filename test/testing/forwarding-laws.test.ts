/** The laws of forwarding find faults that show only after uneven merges, or between a parent and its child. */
import * as fc from 'fast-check';
import * as forwarding from 'isthmus/forwarding';
import { type Forwarding, testForwarding } from 'isthmus/testing';
import { expect, it, onTestFinished } from 'vitest';

const { admitOffer, admitSpan, admitSpans, createForwarder, forwardLog, forwardTopic, inheritWindows } = forwarding;
type Offer<Item> = forwarding.SpanOffer<Item>;

const withOffers = (change: <Item>(offer: Offer<Item>) => Offer<Item>): Partial<Forwarding> => ({
  admitSpans: (offers, ...rest) => admitSpans(offers.map(change), ...rest),
});
const ignoresParents = withOffers((offer) => ({ ...offer, parents: [] }));

const storesWholeSpans: Partial<Forwarding> = {
  admitSpan(offer, window, host) {
    const right = admitSpan(offer, window, host);
    const isNext = right.records !== undefined && window?.floors.includes(`"${offer.after}"`);
    return isNext ? { ...right, records: offer.records } : right;
  },
};

/** Once a child is open, it is taken to stay ready, also after a restore has undone its parent. */
const asksParentsOnce: Partial<Forwarding> = {
  forwardTopic(shards, destination, options) {
    const ready = new Set<string>();
    const storeSpans: typeof destination.storeSpans = async (segmentId, offers, sources) => {
      const sent = offers.map((offer) => (ready.has(offer.source) ? { ...offer, parents: [] } : offer));
      const answers = await destination.storeSpans(segmentId, sent, sources);
      for (const { source, records } of offers) if (records.length > 0) ready.add(source);
      return answers;
    };
    const { hashOf, positionOf } = destination;
    return forwardTopic(shards, { hashOf, positionOf, layout: () => destination.layout(), storeSpans }, options);
  },
};

it.each<[string, string, Partial<Forwarding>]>([
  ['stores a whole span although a merged segment has a part', 'exactly their new records', storesWholeSpans],
  ['stores a whole span although a merged segment has a part', 'different positions', storesWholeSpans],
  [
    'skips a read that a segment has in part',
    'different positions',
    {
      forwardLog(log, destination, options) {
        const has = new Map<number, bigint>();
        const storeSpan: typeof destination.storeSpan = async (offer) => {
          const isBegun = (has.get(offer.segmentId) ?? -1n) > BigInt(offer.after);
          const answer = await destination.storeSpan(isBegun ? { ...offer, records: [] } : offer);
          if (typeof answer === 'object') has.set(offer.segmentId, BigInt(answer.has));
          return answer;
        };
        const { hashOf, positionOf } = destination;
        return forwardLog(log, { hashOf, positionOf, layout: () => destination.layout(), storeSpan }, options);
      },
    },
  ],
  [
    'takes a partition of the source for one of the destination',
    'place of its key',
    { createForwarder: (to) => (batch) => createForwarder(to)({ ...batch, sourcePartitions: undefined }) },
  ],
  [
    'compares only the positions of batches',
    'the result conflict',
    { admitOffer: (offer, ...rest) => admitOffer({ ...offer, fingerprint: undefined }, ...rest) },
  ],
  [
    'drops a batch that one parent has',
    'the keys that lack it',
    {
      admitOffer(offer, window, host) {
        const right = admitOffer(offer, window, host);
        return right.records === offer.records ? right : { ...right, records: undefined };
      },
    },
  ],
  [
    'ignores the number of partitions of a batch',
    'after partitions are added',
    { admitOffer: (offer, ...rest) => admitOffer({ ...offer, partitions: 9 }, ...rest) },
  ],
  [
    'keeps the floors of each parent apart',
    'does not grow',
    {
      inheritWindows(parents, range) {
        const floors = parents.flatMap((parent) =>
          JSON.parse(inheritWindows([parent], range)[0]?.floors ?? '[]').slice(1),
        );
        return inheritWindows(parents, range).map((one) => ({ ...one, floors: JSON.stringify([1, ...floors]) }));
      },
    },
  ],
  [
    'ignores the number of partitions of a span',
    'says nothing about a span',
    { admitSpan: (offer, ...rest) => admitSpan({ ...offer, partitions: 9 }, ...rest) },
  ],
  [
    'lets the time of a window go back',
    'no time goes back',
    { admitSpan: (offer, window, host) => admitSpan(offer, window && { ...window, seenAtMs: 0 }, host) },
  ],
  ['does not check the parents', 'opens a child only', ignoresParents],
  ['does not check the parents', 'parents before children', ignoresParents],
  [
    'checks the parents for a question, but not as it opens the child',
    'opens a child only',
    withOffers((offer) => (offer.isQuestion ? offer : { ...offer, parents: [] })),
  ],
  [
    'checks only the first parent',
    'opens a child only',
    withOffers((offer) => ({ ...offer, parents: offer.parents?.slice(0, 1) })),
  ],
  ['does not check the parents again after a restore', 'parents before children', asksParentsOnce],
  [
    'writes each window at each check',
    'an idle check',
    {
      admitSpans: (offers, windows, host) =>
        admitSpans(
          offers,
          Array.from(windows, (one) => ({ ...one, floors: `${one.floors} ` })),
          host,
        ),
    },
  ],
])('forwarding that %s breaks the law "%s" with each of three seeds', async (_, title, broken) => {
  const laws: (() => Promise<void>)[] = [];
  testForwarding({ ...forwarding, ...broken }, (name, law) => void (name.includes(title) && laws.push(law)));
  expect(laws).toHaveLength(1);
  const before = fc.readConfigureGlobal();
  onTestFinished(() => fc.configureGlobal(before));
  for (const seed of [1, 2, 3]) {
    fc.configureGlobal({ seed, endOnFailure: true });
    await expect(laws[0]?.()).rejects.toThrow(/Counterexample/);
  }
});
