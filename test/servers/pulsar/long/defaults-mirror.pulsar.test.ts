/**
 * The standby has producers, and no cluster has a retention. While isthmus is down, the active cluster deletes all that it has got. The
 * mirror must then keep the messages that Pulsar has lost on their way, and only those.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Cluster, type Clusters, openClusters, openOldCluster } from '../../../../scripts/real-brokers/brokers.js';
import { ClassicClients } from '../../../../scripts/real-brokers/classic-client.js';
import { replicatedNamespace, sharedTenant } from '../../../../scripts/real-brokers/replicating.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';

const WAIT = { timeout: 120_000, interval: 1_000 };
const BILLING = { subscription: 'billing', type: 'Shared' } as const;
const ONE_AN_HOUR = { dispatchThrottlingRateInMsg: 1, dispatchThrottlingRateInByte: -1, ratePeriodInSecond: 3_600 };

let opened: readonly Clusters[] = [];
let java: ClassicClients;

beforeAll(async () => {
  opened = await Promise.all([openClusters(1), openOldCluster()]);
  java = await ClassicClients.start();
});
afterAll(async () => {
  await java?.stop();
  for (const clusters of opened) await clusters.stop();
});

interface Statistics {
  readonly replication: Record<string, { readonly connected: boolean; readonly replicationBacklog: number }>;
  readonly subscriptions: Record<string, { readonly msgBacklog: number; readonly subscriptionProperties: object }>;
}

/** A topic in a namespace of its own. */
class Pair {
  readonly topic: string;

  constructor(
    readonly active: Cluster,
    readonly standby: Cluster,
    readonly namespace: string,
  ) {
    this.topic = `${namespace}/orders`;
  }

  admin(cluster: Cluster, method: string, path: string): Promise<unknown> {
    return rest(cluster, method, `persistent/${this.topic}/${path}`);
  }

  async statistics(): Promise<Statistics> {
    return (await this.admin(this.standby, 'GET', 'stats')) as Statistics;
  }

  async mirror() {
    return (await this.statistics()).subscriptions.billing;
  }

  async replicator() {
    return (await this.statistics()).replication[this.active.name];
  }

  async create(): Promise<void> {
    await replicatedNamespace([this.active, this.standby], this.namespace);
    await this.admin(this.active, 'PUT', 'subscription/billing');
    await java.produce(this.active, this.topic, { count: 1, batching: 'none' });
    await expect.poll(() => this.replicator().catch(() => undefined), WAIT).toMatchObject({ connected: true });
  }

  produce(first: number, count: number) {
    return java.produce(this.standby, this.topic, { first, count, batching: 'none' });
  }

  /** Returns the numbers of the messages that consumers on the active cluster get. */
  async process(): Promise<readonly number[]> {
    await expect.poll(() => this.replicator(), WAIT).toMatchObject({ replicationBacklog: 0 });
    return this.consumeOn(this.active);
  }

  async consumeOn(cluster: Cluster): Promise<readonly number[]> {
    const received = await java.consume(cluster, this.topic, { ...BILLING, quietMs: 3_000 });
    return received.map(({ number }) => number);
  }

  async deleteOnActive(): Promise<void> {
    const trimmed = async () => {
      await this.admin(this.active, 'PUT', 'unload');
      await this.admin(this.active, 'POST', 'trim');
      return this.admin(this.active, 'GET', 'internalStats');
    };
    await expect.poll(trimmed, { ...WAIT, interval: 3_000 }).toMatchObject({ numberOfEntries: 0 });
  }
}

const SENT = Array.from({ length: 25 }, (_, i) => 100 + i);

async function switchOff(pair: Pair): Promise<void> {
  const { active, standby, namespace } = pair;
  const replicate = (...clusters: string[]) => rest(standby, 'POST', `namespaces/${namespace}/replication`, clusters);
  await replicate(standby.name);
  const cursors = async () => ((await pair.admin(standby, 'GET', 'internalStats')) as { cursors: object }).cursors;
  await expect.poll(async () => Object.keys(await cursors()), WAIT).toEqual(['billing']);
  await pair.produce(100, SENT.length);
  await replicate(standby.name, active.name);
  await expect.poll(() => pair.replicator(), WAIT).toMatchObject({ connected: true });
  // The load resets the counter of sends, so only the age of the cursor shows this loss.
  await pair.admin(standby, 'PUT', 'unload');
}

async function clearBacklog(pair: Pair): Promise<void> {
  const { active, standby, namespace } = pair;
  await rest(standby, 'POST', `namespaces/${namespace}/replicatorDispatchRate`, ONE_AN_HOUR);
  await pair.produce(100, SENT.length);
  await pair.admin(standby, 'POST', `subscription/pulsar.repl.${active.name}/skip_all`);
}

it.for([
  ['5.0', 0],
  ['4.0', 1],
] as const)(
  'a mirror on Pulsar %s keeps the messages that the active cluster never got, and no others',
  { timeout: 500_000 },
  async ([, index], { onTestFinished }) => {
    const [standby, active] = [opened[index]?.all[0], opened[1 - index]?.all[0]] as [Cluster, Cluster];
    const tenant = `receipts-${standby.name}-${Date.now().toString(36)}`;
    await sharedTenant([active, standby], tenant);
    const pairOf = (name: string) => new Pair(active, standby, `${tenant}/${name}`);
    const off = pairOf('off');
    const cleared = pairOf('cleared');
    const reloaded = pairOf('reloaded');
    const healthy = pairOf('healthy');
    const pairs = [off, cleared, reloaded, healthy];
    const onEach = <T>(act: (pair: Pair) => Promise<T>) => Promise.all(pairs.map(act));
    await onEach((pair) => pair.create());
    const classicTopics = Object.fromEntries(
      pairs.map(({ topic }) => [topic, { subscriptions: ['billing'], active: active.name }]),
    );
    const more = { classicTopics, stateNamespace: `public/${tenant}` };
    const start = async () => {
      const started = await ReplicatorProcess.start({ clusters: [active, standby], more });
      onTestFinished(async () => void (await started.stop()));
      return started;
    };
    const first = await start();
    await onEach(async (pair) => {
      await expect.poll(() => pair.mirror(), WAIT).toBeDefined();
      await pair.produce(1, 40);
      await pair.process();
      const subscriptionProperties = { 'isthmus.sends': expect.stringContaining('"sends":40') };
      await expect.poll(() => pair.mirror(), WAIT).toMatchObject({ msgBacklog: 0, subscriptionProperties });
    });
    await first.stop();

    await Promise.all([
      switchOff(off),
      clearBacklog(cleared),
      clearBacklog(reloaded),
      healthy.produce(100, SENT.length),
    ]);
    await reloaded.admin(standby, 'PUT', 'unload');
    await off.produce(200, 5);
    const processed = await onEach((pair) => pair.process());
    const owed = processed.map((numbers) => SENT.filter((one) => !numbers.includes(one)));
    expect(owed.map(({ length }) => length > 0)).toEqual([true, true, true, false]);
    await onEach((pair) => pair.deleteOnActive());

    const program = await start();
    const reported = async () => {
      // Consumers on the active cluster end the doubt that the load of the standby has raised.
      for (const pair of [off, reloaded]) {
        await java.produce(active, pair.topic, { first: 301, count: 1, batching: 'none' });
        await pair.consumeOn(active);
      }
      const { problems = [] } = await program.status();
      return problems.flatMap(({ code, place }) => (code === 'standbyKeepsMessages' ? place.topic : [])).sort();
    };
    await expect
      .poll(reported, { timeout: 180_000, interval: 10_000 })
      .toEqual([cleared.topic, off.topic, reloaded.topic]);
    await expect.poll(() => off.mirror(), WAIT).toMatchObject({ msgBacklog: SENT.length });
    await program.stop();
    const [keptOff, keptCleared, keptReloaded, keptHealthy] = await onEach((pair) => pair.consumeOn(standby));
    expect([keptOff, keptHealthy]).toEqual([SENT, []]);
    expect(keptCleared).toEqual(expect.arrayContaining(owed[1] ?? SENT));
    expect(keptReloaded).toEqual(expect.arrayContaining(owed[2] ?? SENT));
  },
);
