/**
 * Pulsar's replicator leaves a gap, the audit finds it, a repair is killed, and a second one finishes. Then the consumers fail over,
 * and Pulsar's Java client says what they get. The clusters have deduplication, and no retention.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Cluster } from './brokers.js';
import { type OrderShape, type Orders, startOrders } from './orders.js';
import { replicatedNamespace, sharedTenant } from './replicating.js';
import { ReplicatorProcess } from './replicator.js';
import { rest } from './rest.js';

export interface RepairStory {
  readonly source: Cluster;
  readonly destination: Cluster;
  /** What the gap has beside single messages, batches and chunks. */
  readonly more?: readonly OrderShape[];
  readonly onStep?: (text: string) => void;
}

/** For each claim, whether it holds. */
export type RepairVerdict = readonly (readonly [claim: string, holds: boolean])[];

const subscription = 'billing';
const EARLY = 20;
/** The messages of the gap that consumers process before the repair. */
const PROCESSED = 100;
/** More entries than a repair has in flight, so that the killed one leaves some. */
const GAP: readonly OrderShape[] = [
  { count: 600, version: 'first' },
  { count: 100, version: 'second', isBatched: true },
  { count: 3, version: 'second', isChunked: true },
];

type Cursors = Readonly<Record<string, { readonly individuallyDeletedMessages: string }>>;

interface Statistics {
  readonly msgInCounter: number;
  readonly subscriptions: Readonly<Record<string, object>>;
  readonly replication: Readonly<Record<string, { readonly connected: boolean; readonly replicationBacklog: number }>>;
}

export async function runRepairStory(story: RepairStory): Promise<RepairVerdict> {
  const { source, destination } = story;
  const clusters = [source, destination];
  const tenant = `repair-${source.name}-${Date.now().toString(36)}`;
  const namespace = `${tenant}/shop`;
  const topic = `${namespace}/orders`;
  const orders = await startOrders(topic);
  let isthmus: ReplicatorProcess | undefined;
  try {
    await sharedTenant(clusters, tenant);
    await replicatedNamespace(clusters, namespace);
    for (const cluster of clusters) await rest(cluster, 'POST', `namespaces/${namespace}/deduplication`, true);
    // Only the claim about the sequence id needs this. A broker deduplicates copies by their source position, under the name of the
    // replicator. It learns the sequence id of their producer only at a load, from the entries after its last snapshot. So after a
    // snapshot it answers -1, with or without a repair. It also takes one after 1,000 entries, so the story must stay below that.
    await rest(destination, 'POST', `namespaces/${namespace}/deduplicationSnapshotInterval`, 0);
    await rest(source, 'PUT', `persistent/${topic}/subscription/${subscription}`);
    // This gives the versions of the schema other numbers on the destination.
    await orders.produce(destination, 0, { count: 0, version: 'unused' });
    const more = {
      stateNamespace: `public/state-${tenant}`,
      classicTopics: { [topic]: { audit: true, subscriptions: [subscription], active: source.name } },
      defaults: { auditIntervalSeconds: 2 },
    };
    isthmus = await ReplicatorProcess.start({ clusters, more });
    return await new Course(story, namespace, topic, orders, isthmus).run();
  } finally {
    orders.stop();
    await isthmus?.stop();
  }
}

class Course {
  /** The messages that consumers should get on one of the clusters. */
  private readonly due: string[] = [];
  private next = 0;

  constructor(
    private readonly story: RepairStory,
    private readonly namespace: string,
    private readonly topic: string,
    private readonly orders: Orders,
    private readonly isthmus: ReplicatorProcess,
  ) {}

  async run(): Promise<RepairVerdict> {
    const { topic, orders, isthmus } = this;
    const { source, destination, onStep = () => undefined } = this.story;
    onStep(
      `Pulsar replicates ${topic} from ${source.name} to ${destination.name}, but for a while that is switched off`,
    );
    const sequenceId = await this.leaveGap();
    const processed = await orders.consume(source, { subscription, count: EARLY + PROCESSED });
    const { audits } = await isthmus.until('the audit finds the gap', ({ audits = [] }) =>
      audits.some(({ difference }) => difference),
    );
    onStep(`the audit reports: ${audits?.find(({ difference }) => difference)?.difference}`);
    const stored = (await this.statistics(source)).msgInCounter;
    onStep(`isthmus verify ${topic} --repair is killed while it sends, and is run again`);
    await this.killRepair();
    const repair = await isthmus.call('verify', topic, '--repair');
    onStep(repair.output.trimEnd().split('\n').slice(-8).join('\n'));
    await isthmus.until('the alarm ends', ({ audits = [] }) => audits.every(({ difference }) => !difference));
    await isthmus.until(
      'the processed copies are acknowledged',
      async () => (await this.acknowledgedLater()) >= PROCESSED,
    );
    const returned = (await this.statistics(source)).msgInCounter - stored;
    onStep(`${destination.name} unloads the topic, and the consumers fail over to it`);
    await rest(destination, 'PUT', `persistent/${topic}/unload`);
    const verified = await isthmus.call('verify', topic);
    onStep(verified.output.trimEnd());
    await isthmus.kill();
    const knownId = await orders.produce(destination, 0, { count: 0, version: 'second' });
    const count = this.due.length - processed.length;
    const got = [...processed, ...(await orders.consume(destination, { subscription, count, drains: true }))];
    const missing = this.due.filter((one) => !got.includes(one)).length;
    const surplus = got.length - (this.due.length - missing);
    return [
      ['the second repair sends the rest', repair.code === 0 && /\d messages sent again/.test(repair.output)],
      ['after the unload, verify says "equal"', verified.code === 0 && verified.output.includes('equal')],
      [`the deduplication is not set back: it has the sequence id ${knownId} of ${sequenceId}`, knownId === sequenceId],
      [`nothing comes back to the source: ${returned} messages`, returned === 0],
      [
        `the failover gets each of ${count} unprocessed messages once, with its schema: ${missing} missing, ${surplus} too many`,
        missing + surplus === 0,
      ],
    ];
  }

  /** Returns the last sequence id of the producer. */
  private async leaveGap(): Promise<number> {
    const { source, destination, more = [] } = this.story;
    const replicator = async () => (await this.statistics(source)).replication[destination.name];
    const untilReplicated = () =>
      this.isthmus.until('the replicator has no backlog', async () => {
        const state = await replicator();
        return state?.connected === true && state.replicationBacklog === 0;
      });
    const replicateTo = (...names: string[]) => rest(source, 'POST', `namespaces/${this.namespace}/replication`, names);
    await this.isthmus.until('the audit and the mirror have begun', async () => {
      const { subscriptions } = await this.statistics(destination);
      return [subscription, `isthmus.audit.from-${source.name}`].every((name) => name in subscriptions);
    });
    await this.produce({ count: EARLY, version: 'first' });
    await untilReplicated();
    await replicateTo(source.name);
    await this.isthmus.until(
      'the replicator is gone',
      async () => !(`pulsar.repl.${destination.name}` in (await this.cursors(source))),
    );
    for (const shape of [...GAP, ...more]) await this.produce(shape);
    await replicateTo(source.name, destination.name);
    await untilReplicated();
    const sequenceId = await this.produce({ count: 300, version: 'first' });
    await untilReplicated();
    return sequenceId;
  }

  private produce(shape: OrderShape): Promise<number> {
    const first = this.next;
    this.next += shape.count;
    const isDue = !shape.isLocal && shape.transaction !== 'abort' && shape.delaySeconds === undefined;
    if (isDue) this.due.push(...Array.from({ length: shape.count }, (_, i) => `${first + i} ${shape.version}`));
    return this.orders.produce(this.story.source, first, shape);
  }

  /** Under a publish rate, the broker still has sends of the killed command to store. */
  private async killRepair(): Promise<void> {
    const { isthmus, topic } = this;
    const { destination } = this.story;
    const rate = `namespaces/${this.namespace}/publishRate`;
    await rest(destination, 'POST', rate, { publishThrottlingRateInMsg: 100, publishThrottlingRateInByte: -1 });
    const before = (await this.statistics(destination)).msgInCounter;
    const child = spawn(process.execPath, [isthmus.program, 'verify', topic, '--repair', '--config', isthmus.file]);
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
    const ended = once(child, 'close');
    try {
      await isthmus.until('the repair sends', async () => {
        if (child.exitCode !== null)
          throw new Error(`the repair has ended before it was killed:\n${output.slice(-2_000)}`);
        return (await this.statistics(destination)).msgInCounter > before + 10;
      });
    } finally {
      child.kill('SIGKILL');
      await ended;
    }
    await rest(destination, 'DELETE', rate);
  }

  /** The number of entries that the standby has acknowledged after its mark-delete position. */
  private async acknowledgedLater(): Promise<number> {
    const cursors = await this.cursors(this.story.destination);
    const ranges = cursors[subscription]?.individuallyDeletedMessages.matchAll(/:(-?\d+)\.\.\d+:(\d+)/g) ?? [];
    return [...ranges].reduce((sum, [, after, last]) => sum + Number(last) - Number(after), 0);
  }

  private async cursors(cluster: Cluster): Promise<Cursors> {
    return ((await rest(cluster, 'GET', `persistent/${this.topic}/internalStats`)) as { cursors: Cursors }).cursors;
  }

  private async statistics(cluster: Cluster): Promise<Statistics> {
    return (await rest(cluster, 'GET', `persistent/${this.topic}/stats`)) as Statistics;
  }
}
