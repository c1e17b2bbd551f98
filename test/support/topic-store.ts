/** The store in memory, with `storeSpans` as its only call. Each duty of that call can be broken. */
import { admitSpans, type SourceWindow, type SpanOffer, type TopicDestination } from 'isthmus/forwarding';
import { type Order, OrderStore } from './forwarding-store.js';

type Offer = SpanOffer<Order>;
type Answers = ReturnType<TopicDestination<Order>['storeSpans']>;

const CHANGED_OFFERS = {
  'drops parents': () => ({ parents: undefined }),
  'keeps only the first parent': ({ parents }: Offer) => ({ parents: parents?.slice(0, 1) }),
  'drops the range of a parent': ({ parents, range }: Offer) => ({
    parents: parents?.map((one) => ({ ...one, range })),
  }),
  'drops ended': () => ({ ended: undefined }),
  'drops isQuestion': () => ({ isQuestion: undefined }),
};

export type TopicFault =
  | keyof typeof CHANGED_OFFERS
  | 'reads no windows of parents'
  | 'writes windows only with records'
  | 'drops lacks'
  | 'drops the partitions of an answer'
  | 'inherits no end'
  | 'remembers ended parents'
  | 'reads 100 windows'
  | 'writes only the first batch'
  | 'sorts the offers'
  | 'commits each offer'
  | 'has no lock'
  | 'answers idle checks from memory';

function destinationOf(store: OrderStore, step: OrderStore['step'], fault?: TopicFault): TopicDestination<Order> {
  const { hashOf, positionOf } = store;
  const remembered = new Map<string, SourceWindow>();

  async function write(segmentId: number, given: readonly Offer[], sources: readonly string[]): Answers {
    await step();
    const shard = store.shards[segmentId];
    if (shard === undefined || shard.isSealed) return 'sealed';
    const change = CHANGED_OFFERS[fault as keyof typeof CHANGED_OFFERS];
    const offers = given.map((offer) => ({ ...offer, ...change?.(offer) }));
    if (fault === 'sorts the offers') offers.sort((a, b) => Number(a.after) - Number(b.after));
    const isIdle = offers.every(({ after, upTo }) => after === upTo);
    const windowOf = (source: string) => {
      const isParent = !offers.some((offer) => offer.source === source);
      const known = remembered.get(`${segmentId} ${source}`);
      if (isParent && fault === 'reads no windows of parents') return [];
      if (isParent && fault === 'remembers ended parents' && known?.floors.includes('ended')) return known;
      return (isIdle && fault === 'answers idle checks from memory' ? known : shard.windows.get(source)) ?? [];
    };
    const before = sources.flatMap(windowOf).slice(0, fault === 'reads 100 windows' ? 100 : undefined);
    const { batches, windows, answers } = admitSpans(offers, before, { hashOf, positionOf, nowMs: Date.now() });
    await step();
    for (const { records } of batches.slice(0, fault === 'writes only the first batch' ? 1 : undefined))
      shard.batches.push(records);
    const skips = fault === 'writes windows only with records' && isIdle;
    for (const window of skips ? [] : windows) {
      shard.windows.set(window.source, window);
      remembered.set(`${segmentId} ${window.source}`, window);
    }
    store.committed();
    await step();
    return answers.map((answer) => {
      if (answer === 'unknownSource') return answer;
      if (fault === 'drops the partitions of an answer') return { ...answer, partitions: undefined };
      return fault === 'drops lacks' ? { has: answer.has } : answer;
    });
  }

  async function commitEach(segmentId: number, offers: readonly Offer[], sources: readonly string[]): Answers {
    const answers: Exclude<Awaited<Answers>, 'sealed'>[number][] = [];
    for (const offer of offers) {
      const own = await write(segmentId, [offer], sources);
      if (own === 'sealed') return own;
      answers.push(...own);
    }
    return answers;
  }

  const transact = fault === 'commits each offer' ? commitEach : write;
  return {
    hashOf,
    positionOf,
    layout: () => store.layout(),
    storeSpans: (...given) => (fault === 'has no lock' ? transact(...given) : store.locked(() => transact(...given))),
  };
}

export function topicSetup(cut: readonly number[] | number | OrderStore, fault?: TopicFault) {
  const store = cut instanceof OrderStore ? cut : new OrderStore(cut);
  if (fault === 'inherits no end') {
    const change = store.change.bind(store);
    const withoutEnd = (one: SourceWindow) => ({ ...one, floors: one.floors.replaceAll(' ended', '') });
    store.change = (boundaries) => change(boundaries, ({ windows }) => Array.from(windows.values(), withoutEnd));
  }
  return {
    ...store.setup(),
    destination: destinationOf(store, () => store.step(), fault),
    reopen: () => destinationOf(store, () => undefined, fault),
    backUp: () => store.backUp(),
  };
}
