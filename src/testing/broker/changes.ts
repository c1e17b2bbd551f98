/** Checks `changes` of a store through each kind of change, races, a crash and restores. A needless name is no failure. */
import type { StoreChanges } from '../../replication/index.js';
import { layoutOf, ONE_BATCH, readFacts } from '../../replication/internal.js';
import { watched } from '../suite/index.js';
import { type AskChanges, CHANGE_RULES, type ChangeCase, ChangeReader } from './change-reader.js';
import type { BrokerCluster } from './cluster.js';
import { type Action, FURTHER_TOPICS, KEYS, othersOf, shapeOfForm } from './history.js';
import type { BrokerStores } from './setup.js';
import { storesOf, withStores } from './store-reads.js';
import type { BrokerWorld } from './world.js';

/** The broker creates the topic `OTHER`. Transactions of the test create the other two, as the receiver does. */
const [OTHER, CREATED, LATE] = [...FURTHER_TOPICS, 'audit3'] as const;
const ONE_KEY = ['anna'];
/** The test holds each statement of a call in turn, up to this number. */
const MAX_STATEMENTS = 40;
const RACE = { writes: 8, maxCalls: 200 };

/** Holds one statement of a call. `begin` starts that call, and resolves when the call is held or has ended. */
type Held = <Result>(begin: () => Promise<Result>) => Promise<Result>;
/** Calls `changes` while a producer writes. */
type Race = (ask: AskChanges, since: string) => Promise<StoreChanges>;

const PLAIN: ChangeCase = { when: 'without any fault', rule: CHANGE_RULES.namesAll };

/** Returns true if the store has `changes`. Call it before a wait for the copies, because a result of a wrong form can stop the sender. */
export async function surveyChanges(cluster: BrokerCluster): Promise<boolean> {
  if (cluster.stores?.first.changes === undefined) return false;
  const reader = new ChangeReader(cluster, []);
  await reader.check(await reader.start(), PLAIN);
  return true;
}

/** Rejects with the first broken rule. */
export function checkChanges(world: BrokerWorld): Promise<void> {
  return new ChangeChecks(world).run();
}

class ChangeChecks {
  readonly #east: BrokerCluster;
  readonly #names: readonly string[];
  readonly #reader: ChangeReader;

  constructor(private readonly world: BrokerWorld) {
    this.#east = world.clusters.east;
    this.#names = [storesOf(this.#east).topic, OTHER, CREATED, LATE];
    this.#reader = new ChangeReader(this.#east, this.#names);
  }

  async run(): Promise<void> {
    const { setup } = this.#east;
    // A store may name a topic for a copy or a record of the sender, which would hide a missing change.
    for (const peer of othersOf('east'))
      await this.world.follow([{ type: 'cut', cluster: 'east', peer, pause: 'none' }]);
    // A store may take its life with the first write.
    await this.#write();
    await this.#checkWrites();
    await this.#checkLateTransaction();
    if (setup.intercept !== undefined) {
      await this.#checkLateWrites();
      await this.#checkHeldCalls();
    }
    await this.#checkRaces();
    await this.#checkFacts();
    await this.#checkSecondStore();
    await this.#checkReplica();
    await this.#checkCrash();
    if (setup.backUp !== undefined) {
      await this.#checkRestore('failOver', 'a failover under the running broker');
      await this.#checkRestore('restore', 'a stop and a restore');
    }
    await this.#checkCopy();
  }

  /** The sender learns in no other way of the copies that another process has stored. It comes last, because it repeats a message. */
  async #checkCopy(): Promise<void> {
    await this.#write();
    const mark = await this.#reader.start();
    await withStores(this.#east, appendCopy);
    await this.#reader.checkCopy(mark, storesOf(this.#east).topic);
  }

  async #checkWrites(): Promise<void> {
    await this.#checkChange(() => this.#write());
    await this.#checkChange(() => this.#east.createTopic(OTHER));
    await this.#checkChange(() => withStores(this.#east, (stores) => createInTransaction(stores, CREATED)));
    await this.#checkChange(async () => {
      await this.#writeOther();
      await this.#write();
    });
  }

  async #checkFacts(): Promise<void> {
    const east = this.#east;
    await this.#checkChange(async () => {
      await east.reshape(shapeOfForm({ boundaries: [0x8000], buckets: 1 }));
      await east.finishCalls();
    });
    await this.#checkChange(() => this.#write(KEYS));
    await this.#checkChange(() => this.#raiseGeneration());
    if (east.topics?.delete === undefined) return;
    await this.#checkChange(() => east.deleteTopic(OTHER));
    await this.#checkChange(() => this.#raiseGeneration());
    await this.#checkChange(() => east.createTopic(OTHER));
  }

  /** One reader sees the change and goes on. Another reader then asks with the first token. */
  async #checkChange(change: () => Promise<unknown>): Promise<void> {
    const reader = this.#reader;
    const mark = await reader.start();
    await change();
    await reader.check(await reader.check(mark, PLAIN), PLAIN);
    await reader.check(mark, { when: 'in a second call with the same token', rule: CHANGE_RULES.consumesNothing });
  }

  /** This check needs no hook. */
  async #checkLateTransaction(): Promise<void> {
    const { pace } = this.world;
    await this.#checkLateCommit('a transaction', async () => {
      let held: Promise<void> | undefined;
      const creation = createInTransaction(storesOf(this.#east), LATE, () => {
        held ??= pace.hold(this.world.heldMs);
        return held;
      });
      await pace.until('a transaction on east', creation, () => pace.isHolding);
      return () => pace.finish('a transaction on east', creation);
    });
  }

  #checkLateWrites(): Promise<void> {
    return this.#holdingEachStatement('produce', (statement, held) =>
      this.#checkLateCommit(statement, async () => {
        await held(() => this.#east.produce(ONE_KEY));
        return () => this.#east.finishCalls();
      }),
    );
  }

  /** `begin` resolves when its change is held. It returns a function that waits for the end of that change. */
  async #checkLateCommit(held: string, begin: () => Promise<() => Promise<void>>): Promise<void> {
    const reader = this.#reader;
    const rule = CHANGE_RULES.lateCommit;
    const first = await reader.start();
    const finish = await begin();
    await this.#writeOther();
    const mark = await reader.check(first, { when: `while ${held} waits`, rule });
    await finish();
    await reader.check(mark, { when: `after ${held} has waited for a later write and a call of \`changes\``, rule });
  }

  #checkHeldCalls(): Promise<void> {
    const { pace } = this.world;
    return this.#holdingEachStatement('changes', (statement, held) =>
      this.#checkRace(`after ${statement} has waited for that write`, async (ask, since) => {
        const { call } = await held(async () => {
          const call = this.#east.faults.expose('changes', () => ask(since));
          await pace.until('`changes` on east', call, () => pace.isHolding);
          return { call };
        });
        await this.#write();
        return pace.finish('`changes` on east', call);
      }),
    );
  }

  /** Without a hook, only chance puts a commit between two statements of `changes`. So the calls follow each other without a pause. */
  async #checkRaces(): Promise<void> {
    for (let i = 0; i < RACE.writes; i++) {
      await this.#checkRace('after that write has raced with calls of `changes`', async (ask, since) => {
        const write = this.#write();
        const { isSettled } = watched(write);
        const follow = async () => {
          let all = await ask(since);
          for (let calls = 1; calls < RACE.maxCalls && !isSettled(); calls++) all = joined(all, await ask(all.token));
          return all;
        };
        const following = watched(follow());
        await write;
        return this.world.pace.finish('`changes` on east', following.promise);
      });
    }
  }

  async #checkRace(when: string, race: Race): Promise<void> {
    const reader = this.#reader;
    const racing = { when, rule: CHANGE_RULES.oneMoment };
    const ask = (since: string) => reader.call(since, when);
    const mark = await reader.check(await reader.start(), racing, (since) => race(ask, since));
    await reader.check(mark, racing);
  }

  async #checkSecondStore(): Promise<void> {
    if (storesOf(this.#east).second?.changes === undefined) return;
    const reader = new ChangeReader(this.#east, this.#names, 'second');
    const mark = await reader.start();
    await this.#write();
    await reader.check(mark, { when: 'on `secondStore`', rule: CHANGE_RULES.isShared });
  }

  async #checkReplica(): Promise<void> {
    if (this.#east.setup.pauseReplica === undefined) return;
    const mark = await this.#reader.start();
    await this.#east.pauseReplica();
    await this.#write();
    await this.#reader.check(mark, { when: 'while the replica lags', rule: CHANGE_RULES.isPrimary });
    await this.#east.resumeReplica();
  }

  /** The token is of a new process, so that a count in memory reaches it again. */
  async #checkCrash(): Promise<void> {
    await this.#take({ type: 'crash' });
    const mark = await this.#reader.start();
    await this.#writeOther();
    await this.#take({ type: 'crash' });
    await this.#reader.check(mark, { when: 'after a crash', rule: CHANGE_RULES.isDurable });
  }

  async #checkRestore(type: 'failOver' | 'restore', event: string): Promise<void> {
    const reader = this.#reader;
    const kept = await reader.start();
    await this.#take({ type: 'backUp' });
    await this.#write();
    const lost = await reader.start();
    await this.#take({ type });
    for (const mark of [lost, kept]) await reader.checkCannotTell(mark, `for a token from before ${event}`);
    const mark = await reader.start();
    await this.#write();
    await reader.check(mark, { when: `after ${event}`, rule: CHANGE_RULES.namesAll });
  }

  /** The rounds end with the first call that has fewer statements. */
  async #holdingEachStatement(call: string, round: (statement: string, held: Held) => Promise<void>): Promise<void> {
    const { pace, heldMs } = this.world;
    const { faults } = this.#east;
    let hasMore = true;
    for (let index = 0; hasMore && index < MAX_STATEMENTS; index++) {
      await round(`statement ${index + 1} of \`${call}\``, async (begin) => {
        faults.hold(call, index, heldMs);
        const result = await begin();
        hasMore = !faults.isArmed;
        faults.end();
        return result;
      });
      while (pace.isHolding) await pace.tick();
    }
  }

  async #write(keys: readonly string[] = ONE_KEY): Promise<void> {
    await this.#east.produce(keys);
    await this.#east.finishCalls();
  }

  #writeOther(): Promise<void> {
    return this.#east.produceIn({ topic: OTHER, generation: 0 }, ONE_KEY);
  }

  #raiseGeneration(): Promise<unknown> {
    return withStores(this.#east, ({ first }) =>
      first.transaction(OTHER, async (topic) => topic.saveGeneration?.((await readFacts(topic)).generation + 1)),
    );
  }

  #take(action: Action): Promise<void> {
    return this.world.follow([{ ...action, cluster: 'east', peer: 'west', pause: 'none' }]);
  }
}

/** Does nothing if the store has no `createTopic`. */
async function createInTransaction(
  stores: BrokerStores,
  name: string,
  beforeCommit?: () => Promise<void>,
): Promise<void> {
  const { layout } = await readFacts(stores.first.topic(stores.topic));
  await stores.first.transaction(name, async (topic) => {
    await topic.createTopic?.(0, layout);
    await beforeCommit?.();
  });
}

function appendCopy({ first, topic: name }: BrokerStores): Promise<void> {
  return first.transaction(name, async (topic) => {
    for (const { segmentId } of layoutOf(await readFacts(topic)).active) {
      const [batch] = (await topic.read(segmentId, undefined, ONE_BATCH)).batches;
      if (batch !== undefined) await topic.append(segmentId, [batch.data], 'west');
    }
  });
}

function joined(earlier: StoreChanges, { token, topics }: StoreChanges): StoreChanges {
  return { token, topics: earlier.topics && topics && [...new Set([...earlier.topics, ...topics])] };
}
