/**
 * Follows `changes` of a store as a sender does, and compares each result with the topics themselves. It reads the topics before and
 * after each call, so it requires only the changes that were certainly committed between two tokens.
 */
import { checkList, checkObject, messageOf, refuseArgument, show } from '../../modules/errors.js';
import type { ClusterStore, StoreChanges, TopicFacts } from '../../replication/index.js';
import { layoutOf, readFacts } from '../../replication/internal.js';
import { BrokenInvariant } from '../histories/broken-invariant.js';
import type { BrokerCluster } from './cluster.js';
import { localBatchesOf, storesOf } from './store-reads.js';

export const CHANGE_RULES = {
  namesAll:
    '`changes` must name each topic that has got a batch, a copy or other facts since the token. Record the change in the transaction that makes it.',
  consumesNothing:
    'A call of `changes` must consume nothing, because each reader has its own token. If you have deleted the changes after a token, return `topics: undefined`.',
  lateCommit:
    'A token must stand for the commits, so record a change in the transaction that makes it. A sequence number or a time from before the commit is not enough: a transaction that has begun later can commit first, and the token then passes the change.',
  oneMoment:
    'Take the token and the topics from one moment, or take the token first. Otherwise the token passes a change that no list has named.',
  isShared: 'All processes on one store must see the same changes, so keep them in the store.',
  isDurable: 'Keep the changes in the store, or return `topics: undefined` for the token of an earlier process.',
  isPrimary: '`changes` must ask the primary of the store.',
  cannotTell:
    'Return `topics: undefined` for a token from before a failover, a restore or a new life, because a list tells the sender that the store has lost nothing. Put the life into the token.',
  needsToken: 'Return `topics: undefined` if `since` is undefined.',
  resolves: 'If the store cannot tell the changes after a token, return a new token and `topics: undefined`.',
};

/** The situation of a call, and the rule that a store has probably broken if it fails there. */
export interface ChangeCase {
  readonly when: string;
  readonly rule: string;
}

/** Makes one call of `changes`, or several calls that count as one. */
export type AskChanges = (since: string) => Promise<StoreChanges>;

interface TopicLook {
  readonly facts: TopicFacts;
  readonly batches: ReadonlySet<string>;
}

/** A token, and each topic as its reader has last read it. */
export interface ChangeMark {
  readonly token: string;
  readonly topics: ReadonlyMap<string, TopicLook>;
}

export class ChangeReader {
  constructor(
    private readonly cluster: BrokerCluster,
    private readonly names: readonly string[],
    private readonly side: 'first' | 'second' = 'first',
  ) {}

  async start(): Promise<ChangeMark> {
    const when = 'without a token';
    const { token, topics } = await this.#spared(undefined, when);
    if (topics !== undefined) fail(`\`changes\` returns a list ${when}`, CHANGE_RULES.needsToken);
    return { token, topics: await this.#look() };
  }

  /** Rejects if the result leaves out a change since `mark`. Returns the next mark. */
  async check(mark: ChangeMark, { when, rule }: ChangeCase, ask?: AskChanges): Promise<ChangeMark> {
    const before = await this.#look();
    const { token, topics: named } = await (ask?.(mark.token) ?? this.#spared(mark.token, when));
    const after = await this.#look();
    if (named === undefined) return { token, topics: after };
    for (const [name, known] of mark.topics) {
      const present = before.get(name) ?? known;
      if (hasNewLife(known.facts, present.facts)) {
        fail(`\`changes\` returns a list for a token of an earlier life ${when}`, CHANGE_RULES.cannotTell);
      }
      const change = named.includes(name) ? undefined : changeBetween(known, present);
      if (change !== undefined) fail(`\`changes\` leaves out ${change} the topic ${show(name)} ${when}`, rule);
    }
    return { token, topics: new Map([...mark.topics, ...[...after].filter(([name]) => named.includes(name))]) };
  }

  /** Call it after a copy has been appended to that topic. */
  async checkCopy({ token }: ChangeMark, name: string): Promise<void> {
    const { topics } = await this.#spared(token, 'after a copy');
    if (topics?.includes(name) !== false) return;
    fail(`\`changes\` leaves out a copy in the topic ${show(name)}`, CHANGE_RULES.namesAll);
  }

  async checkCannotTell({ token }: ChangeMark, when: string): Promise<void> {
    const { topics } = await this.#spared(token, when);
    if (topics !== undefined) fail(`\`changes\` returns a list ${when}`, CHANGE_RULES.cannotTell);
  }

  /** Makes one call, which a fault can strike. Rejects with `invalidArgument` for a result of a wrong form. */
  async call(since: string | undefined, when: string): Promise<StoreChanges> {
    let result: StoreChanges | undefined;
    try {
      result = await this.#store.changes?.(since);
    } catch (error) {
      fail(`\`changes\` fails ${when}: ${messageOf(error)}`, CHANGE_RULES.resolves);
    }
    checkForm(result);
    return result;
  }

  /** Each start of the broker opens the store again. */
  get #store(): ClusterStore<unknown> {
    const stores = storesOf(this.cluster);
    return stores[this.side] ?? stores.first;
  }

  #spared(since: string | undefined, when: string): Promise<StoreChanges> {
    return this.cluster.spared('changes', () => this.call(since, when));
  }

  #look(): Promise<Map<string, TopicLook>> {
    const lookAt = async (name: string): Promise<[string, TopicLook]> => {
      const topic = this.#store.topic(name);
      const facts = await readFacts(topic);
      return [name, { facts, batches: new Set(facts.exists ? (await localBatchesOf(topic, facts)).keys() : []) }];
    };
    return this.cluster.spared('store', async () => new Map(await Promise.all(this.names.map(lookAt))));
  }
}

function checkForm(result: StoreChanges | undefined): asserts result is StoreChanges {
  checkObject('the result of `changes`', result);
  if (typeof result?.token !== 'string')
    refuseArgument('`token` in the result of `changes`', result?.token, 'a string');
  if (result.topics === undefined) return;
  checkList('`topics` in the result of `changes`', result.topics);
  for (const name of result.topics) {
    if (typeof name !== 'string') refuseArgument('a topic in the result of `changes`', name, 'a string');
  }
}

/** The facts of a missing topic need no life. */
function hasNewLife({ life: earlier }: TopicFacts, { life }: TopicFacts): boolean {
  return earlier !== undefined && life !== undefined && life !== earlier;
}

function changeBetween(known: TopicLook, { facts, batches }: TopicLook): string | undefined {
  if (facts.exists !== known.facts.exists) return facts.exists ? 'the creation of' : 'the deletion of';
  if (facts.generation !== known.facts.generation) return 'a new generation of';
  if (layoutOf(facts).epoch !== layoutOf(known.facts).epoch) return 'a new layout of';
  return [...batches].some((batch) => !known.batches.has(batch)) ? 'a write to' : undefined;
}

function fail(found: string, rule: string): never {
  throw new BrokenInvariant(`changes: ${found}.\n${rule}`);
}
