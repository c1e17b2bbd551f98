/** Checks the life of a store through writes, crashes and restores. It refuses no needless change of life, because that loses nothing. */
import { show } from '../../modules/errors.js';
import type { TopicReads } from '../../replication/index.js';
import { readFacts } from '../../replication/internal.js';
import { BrokenInvariant } from '../histories/broken-invariant.js';
import type { BrokerCluster } from './cluster.js';
import { checkEnds } from './ends.js';
import { type Hook, KEYS } from './history.js';
import type { BrokerStores } from './setup.js';
import { localBatchesOf, withStores } from './store-reads.js';
import { EVENT_WORDS } from './words.js';
import type { BrokerWorld } from './world.js';

type Life = string | undefined;

/** The state of the store at one moment. */
interface Look {
  readonly life: Life;
  /** The life of each batch that is no copy, by its segment and position. */
  readonly batches: ReadonlyMap<string, Life>;
}

/** The crash after the second backup lets a count of starts go back. The last crash lets a count in memory go back. */
const EVENTS = ['backUp', 'failOver', 'backUp', 'crash', 'restore', 'crash'] as const;

const RULES = {
  isNew:
    'The store must take a new life after each failover, restore or copy, before its first write. The function from `backUp` must cause that, as a real restore does.',
  neverReturns: 'A life must never return. Take a random text, and no count or name of a server.',
  isWritten: 'Store the present life with each batch of a local producer, and return it from `read`.',
  isKept: '`read` must return the life that was stored with the batch, and not the present one.',
  isShared: 'All processes and connections on one store must name the same life, so keep it in the store.',
};

/**
 * Returns what the broker lacks for `checkLives`. Call it after a write, because a store may take its life with the first write. Call it
 * before a wait for the copies, because a sender that sees two lives at once never catches up.
 */
export async function surveyLives(cluster: BrokerCluster): Promise<Hook[]> {
  const { stores } = cluster;
  if (stores === undefined) return [];
  const life = await cluster.spared('store', () => lifeOf(stores.first.topic(stores.topic)));
  if (life === undefined) return ['life'];
  await cluster.spared('store', () => checkShared(stores, 'after a write'));
  return stores.second === undefined ? ['secondStore'] : [];
}

/** Rejects with the first broken rule. A write follows each event, and no consumer runs, so the broker deletes no batch. */
export async function checkLives(world: BrokerWorld): Promise<void> {
  const { east } = world.clusters;
  if (east.stores === undefined) return;
  const first = await checkWrite(east, 'without any fault');
  const lives = new LivesSoFar();
  lives.take(first.lives, 'without any fault');

  for (const type of EVENTS) {
    const needsBackUp = type !== 'crash';
    if (needsBackUp && east.setup.backUp === undefined) continue;
    await world.follow([{ type, cluster: 'east', peer: 'west', pause: 'none' }]);
    const when = EVENT_WORDS[type];
    const write = await checkWrite(east, when);
    checkKept(first.after, write.after, when);
    if (type === 'failOver' || type === 'restore') lives.checkNew(write.lives, when);
    lives.take(write.lives, when);
  }
}

class LivesSoFar {
  readonly #all = new Set<Life>();
  #present: Life;

  checkNew(lives: readonly Life[], when: string): void {
    if (!lives.includes(this.#present)) return;
    fail(`the store still has the life ${show(this.#present)} ${when}`, RULES.isNew);
  }

  take(lives: readonly Life[], when: string): void {
    for (const life of lives) {
      const hasEnded = life !== this.#present && this.#all.has(life);
      if (hasEnded) fail(`the store has its earlier life ${show(life)} again ${when}`, RULES.neverReturns);
      this.#all.add(life);
      this.#present = life;
    }
  }
}

/** Writes to the cluster. `lives` has the lives of the new batches, and then the present life. */
async function checkWrite(cluster: BrokerCluster, when: string): Promise<{ after: Look; lives: readonly Life[] }> {
  const before = await withStores(cluster, look);
  await cluster.produce(KEYS);
  await cluster.finishCalls();
  const after = await withStores(cluster, look);
  if (after.life === undefined) fail(`\`facts\` names no life ${when}`, RULES.isNew);

  const written = [...after.batches].filter(([batch]) => !before.batches.has(batch));
  for (const [batch, life] of written) {
    if (life === after.life || (life !== undefined && life === before.life)) continue;
    fail(`\`facts\` names ${textOf(after.life)} ${when}, but the new ${batch} has ${textOf(life)}`, RULES.isWritten);
  }
  await withStores(cluster, (stores) => checkShared(stores, when));
  return { after, lives: [...written.map(([, life]) => life), after.life] };
}

/** The batches of `first` are older than each backup. */
function checkKept(first: Look, later: Look, when: string): void {
  for (const [batch, life] of first.batches) {
    const now = later.batches.get(batch);
    if (!later.batches.has(batch) || now === life) continue;
    fail(`the ${batch} was written with ${textOf(life)}, but has ${textOf(now)} ${when}`, RULES.isKept);
  }
}

async function checkShared({ topic, first, second }: BrokerStores, when: string): Promise<void> {
  const life = await lifeOf(first.topic(topic));
  const others = new Map([['a transaction', await first.transaction(topic, lifeOf)]]);
  if (second !== undefined) others.set('`secondStore`', await lifeOf(second.topic(topic)));
  const hasChangedMeanwhile = life !== (await lifeOf(first.topic(topic)));
  if (hasChangedMeanwhile) return;
  for (const [name, other] of others) {
    if (other === life) continue;
    fail(`\`store\` names ${textOf(life)} ${when}, but ${name} names ${textOf(other)}`, RULES.isShared);
  }
}

async function look(stores: BrokerStores): Promise<Look> {
  const topic = stores.first.topic(stores.topic);
  const facts = await readFacts(topic);
  await checkEnds(topic, facts);
  return { life: facts.life, batches: await localBatchesOf(topic, facts) };
}

async function lifeOf(topic: TopicReads<unknown>): Promise<Life> {
  return (await readFacts(topic)).life;
}

function textOf(life: Life): string {
  return life === undefined ? 'no life' : `the life ${show(life)}`;
}

function fail(found: string, rule: string): never {
  throw new BrokenInvariant(`lives: ${found}.\n${rule}`);
}
