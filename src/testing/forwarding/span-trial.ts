/** Lets the tests of spans run on `storeSpan`, on `storeSpans`, or on both in turn. */

import type { SpanDestination, SpanOffer, TopicDestination } from '../../forwarding/core/index.js';
import { divide } from '../../forwarding/core/internal.js';
import { show } from '../../modules/errors.js';
import { check, type RegisterTest, skip, testsOf } from '../suite/index.js';
import { ATTEMPTS, type Protocol, type SetupOf, Trial, type TrialTests } from './trial.js';

type Either<Item> = SpanDestination<Item> | TopicDestination<Item>;
type Answers = Awaited<ReturnType<TopicDestination<unknown>['storeSpans']>>;

interface Restorable {
  readonly backUp?: (() => Promise<() => unknown> | (() => unknown)) | undefined;
}

/** A store with `storeSpans`. Its `storeSpan` is a transaction with one offer. */
export interface TopicStore<Item> extends SpanDestination<Item> {
  /** Stores offers for one segment, and names their sources and parents as `forwardTopic` does. */
  storeAll(offers: readonly SpanOffer<Item>[]): Promise<Answers>;
}

export type SpanTests<Item, To extends SpanDestination<Item> = SpanDestination<Item>> = TrialTests<
  Item,
  To,
  SpanOffer<Item>,
  Restorable
>;

/** `it` runs a test for each call that the destination has. `itOfTopic` runs it only for `storeSpans`. */
export function spanTrialsOf<Item>(
  setup: () => Promise<SetupOf<Item, Either<Item>> & Restorable> | (SetupOf<Item, Either<Item>> & Restorable),
  test: RegisterTest,
): { readonly it: SpanTests<Item>; readonly itOfTopic: SpanTests<Item, TopicStore<Item>> } {
  const register = testsOf(TITLE, setup, test);
  type Made = SetupOf<Item, Either<Item>> & Restorable;

  function trialOn<To extends SpanDestination<Item>>(made: Made, view: (to: Either<Item>) => To, isOfTopic: boolean) {
    const { destination, reopen } = made;
    const seen = { ...made, destination: view(destination), reopen: reopen && (async () => view(await reopen())) };
    return { ...seen, trial: new Trial<Item, To, SpanOffer<Item>>({ ...spans(), renewsHourly: isOfTopic }, seen) };
  }
  const ofLog = (made: Made) => trialOn(made, (to) => to as SpanDestination<Item>, false);
  const ofTopic = (made: Made) => trialOn(made, (to) => topicStoreOf(to as TopicDestination<Item>), true);

  return {
    it(title, work) {
      /** The round in which the turn of `storeSpans` has begun. */
      let since: number | undefined;
      register(title, async (made, round): Promise<'again' | undefined> => {
        if (round === 0) since = has(made, 'storeSpan') ? undefined : 0;
        if (since !== undefined) return (await work(ofTopic(made), round - since)) ?? undefined;
        if ((await work(ofLog(made), round)) === 'again') return 'again';
        if (!has(made, 'storeSpans')) return undefined;
        since = round + 1;
        return 'again';
      });
    },
    itOfTopic(title, work) {
      register(title, async (made, round): Promise<'again' | undefined> => {
        if (!has(made, 'storeSpans')) skip('the destination has no `storeSpans`, which only forwardTopic needs');
        return (await work(ofTopic(made), round)) ?? undefined;
      });
    },
  };
}

/** Repeats a call that fails, because a store may resolve a conflict in that way. */
export async function insist<Result>(call: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; attempt < ATTEMPTS; attempt++) {
    const [outcome] = await Promise.allSettled([call()]);
    if (outcome.status === 'fulfilled') return outcome.value;
  }
  return call();
}

const TITLE = 'span store';

function has({ destination }: { readonly destination: object }, name: 'storeSpan' | 'storeSpans'): boolean {
  return typeof Reflect.get(destination, name) === 'function';
}

function topicStoreOf<Item>(to: TopicDestination<Item>): TopicStore<Item> {
  check(typeof to.storeSpans === 'function', 'the destination has neither `storeSpans` nor `storeSpan`');
  async function storeAll(offers: readonly SpanOffer<Item>[]): Promise<Answers> {
    const sources = new Set(offers.flatMap((offer) => [offer, ...(offer.parents ?? [])]).map(({ source }) => source));
    const answers = await to.storeSpans((offers[0] as SpanOffer<Item>).segmentId, offers, [...sources]);
    const isComplete = answers === 'sealed' || (Array.isArray(answers) && answers.length === offers.length);
    check(isComplete, `the store returns ${show(answers)}: must be \`sealed\`, or one answer for each offer`);
    return answers;
  }
  return {
    hashOf: (record) => to.hashOf(record),
    positionOf: (record) => to.positionOf(record),
    layout: () => to.layout(),
    storeAll,
    async storeSpan(offer) {
      const answers = await storeAll([offer]);
      return answers === 'sealed' ? answers : (answers[0] as (typeof answers)[number]);
    },
  };
}

function spans<Item>(): Protocol<Item, SpanDestination<Item>, SpanOffer<Item>> {
  return {
    title: TITLE,
    offersOf({ source, after, upTo, records }, targets, hashOf) {
      const parts = new Map(divide({ source }, records, targets, hashOf).map(([index, part]) => [index, part]));
      const span = { source, partitions: targets.partitions, after: `${after}`, upTo: `${upTo}`, isFirst: after < 0 };
      return targets.segments.map((segment, index) => ({ ...span, ...segment, records: parts.get(index) ?? [] }));
    },
    async store(to, offer) {
      const answer = await to.storeSpan(offer);
      if (answer === 'sealed' || answer === 'unknownSource') return answer;
      check(typeof answer?.has === 'string', `the store returns ${show(answer)}, and not the answer of admitSpan`);
      if (answer.has === offer.upTo) return 'stored';
      return BigInt(answer.has) > BigInt(offer.upTo) ? 'overtaken' : `a gap after ${answer.has}`;
    },
  };
}
