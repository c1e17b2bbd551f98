/**
 * Applications on topics that Pulsar replicates. They change their cluster while traffic runs, without a planned switch. For each
 * case, client and type there are two subscriptions: one that isthmus follows, and one that Pulsar replicates.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from '../../../scripts/real-brokers/brokers.js';
import type { ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import type { StatusDocument } from '../../../src/pulsar/cli/status/index.js';
import { type Application, type Client, type Heard, Judge, type Listening } from './judge/index.js';
import { waitFor } from './scenario.js';

export const TYPES = ['Exclusive', 'Failover', 'Shared', 'Key_Shared'] as const;

export interface Case {
  readonly title: string;
  readonly namespace: string;
  readonly topic: string;
  readonly partitions?: number;
  /** Where producers write. Default: where the consumers are. */
  readonly writers?: 'everywhere' | 'first cluster';
  /** If true, one early message stays unacknowledged until the last cluster. */
  readonly leavesOneOpen?: boolean;
  /** If set, the first message has this delay. */
  readonly delayMs?: number;
}

export interface Row {
  readonly title: string;
  readonly client: Client;
  readonly type: Listening['type'];
  readonly by: 'isthmus' | 'Pulsar';
  /** The messages that the last cluster has, and that no consumer has processed. */
  readonly skipped: number;
  readonly moves: readonly {
    readonly repeated: number;
    /** For the oldest repeat: how long before the move it was processed. The batch of an open message does not count. */
    readonly oldestMs: number;
    /** The same for the messages that Pulsar's replicator has stored twice, which `oldestMs` leaves out. */
    readonly oldestDuplicateMs: number;
    /** How long the broker has refused the consumer. */
    readonly refusedMs: number;
  }[];
}

interface Subscriber extends Pick<Row, 'client' | 'type' | 'by'> {
  readonly of: Case;
  readonly name: string;
  /** One for each cluster on which it has run. */
  readonly stays: { heard: readonly Heard[]; readonly refusedMs: number; leave(): Promise<readonly Heard[]> }[];
}

const BATCH = 10;
const BATCH_MS = 500;
const OPEN = '15';
const isInOpenBatch = (text: string) => Math.floor(Number(text) / BATCH) === Math.floor(Number(OPEN) / BATCH);

export class Failover {
  private readonly judge = new Judge();
  private readonly subscribers: readonly Subscriber[];
  /** For each case: the next number, and the texts that a broker has confirmed. */
  private readonly sent = new Map<Case, { next: number; readonly confirmed: string[] }>();
  private readonly movedAtMs: number[] = [];
  private writers: { readonly cluster: Cluster; readonly of: Case; stop(): Promise<void> }[] = [];
  private current: Cluster;

  /** The consumers begin on the first cluster. The first client produces. */
  constructor(
    private readonly clusters: readonly [Cluster, Cluster],
    private readonly cases: readonly Case[],
    private readonly clients: readonly [Client, ...Client[]],
  ) {
    [this.current] = clusters;
    const kinds = clients.flatMap((client) => TYPES.map((type) => ({ client, type })));
    this.subscribers = cases.flatMap((of) =>
      (['isthmus', 'Pulsar'] as const).flatMap((by) =>
        kinds.map((kind) => ({ ...kind, of, by, name: `${by}-${kind.client}-${kind.type}`, stays: [] })),
      ),
    );
  }

  /** The names of the subscriptions that isthmus has to follow. */
  get followed(): string[] {
    return [...new Set(this.subscribers.flatMap(({ by, name }) => (by === 'isthmus' ? name : [])))];
  }

  async subscribe(): Promise<void> {
    for (const of of this.cases) await this.app(of).create(of.topic, of.partitions);
    await Promise.all(this.subscribers.map((one) => this.listen(one, false)));
  }

  /** Starts the producers that belong on the clusters that are up, and stops the others. */
  async produce(up: readonly Cluster[]): Promise<void> {
    const belongs = ({ writers }: Case, cluster: Cluster) =>
      up.includes(cluster) &&
      (writers === 'everywhere' || cluster === (writers === undefined ? this.current : this.clusters[0]));
    const ended = this.writers.filter(({ of, cluster }) => !belongs(of, cluster));
    this.writers = this.writers.filter((one) => !ended.includes(one));
    const lacking = this.cases
      .flatMap((of) => up.map((cluster) => ({ of, cluster })))
      .filter(({ of, cluster }) => belongs(of, cluster))
      .filter(({ of, cluster }) => !this.writers.some((one) => one.of === of && one.cluster === cluster));
    await Promise.all([
      ...ended.map((one) => one.stop()),
      ...lacking.map(({ of, cluster }) => this.write(of, cluster)),
    ]);
  }

  /** The consumers close, and open on the other cluster. `atMs` is when they last could work. */
  async move(atMs: number, up: readonly Cluster[], isLast: boolean): Promise<void> {
    this.movedAtMs.push(atMs);
    this.current = this.clusters[this.movedAtMs.length % 2] as Cluster;
    const moving = this.subscribers.map((one) => this.leave(one).then(() => this.listen(one, isLast)));
    await Promise.all([...moving, this.produce(up)]);
  }

  /** Waits until the status shows that each subscription is followed from the cluster of its consumers. */
  async untilFollowed(program: ReplicatorProcess): Promise<void> {
    const isFollowed = ({ topics }: StatusDocument) => {
      const lines = topics.flatMap(({ subscriptions }) => subscriptions);
      const sound = lines.filter(({ from, failure }) => from === this.current.name && failure === undefined);
      return sound.length === this.cases.length * this.followed.length;
    };
    await program.until(`the subscriptions on ${this.current.name} are followed`, isFollowed, 120_000);
  }

  /** Without the setting `active`, a mirror is a guess until isthmus has seen consumers acknowledge. Busy brokers delay that. */
  async untilConfirmed(standby: Cluster): Promise<void> {
    const hasNoGuess = async (of: Case) => !JSON.stringify(await this.statistics(of, standby)).includes('isGuess');
    for (const of of this.cases) await waitFor(`the mirrors of ${of.topic} are confirmed`, () => hasNoGuess(of));
  }

  /** The entries that Pulsar's replicators of some clusters have not sent yet. */
  async unreplicated(clusters: readonly Cluster[]): Promise<number> {
    const all = await Promise.all(clusters.flatMap((cluster) => this.cases.map((of) => this.statistics(of, cluster))));
    const ofReplicators = all.flatMap(({ replication }) => Object.values(replication));
    return ofReplicators.reduce((sum, { replicationBacklog }) => sum + replicationBacklog, 0);
  }

  /** Ends the traffic, and lets the consumers work off their backlogs. `lost` counts confirmed messages that their cluster lacks. */
  async finish(up: readonly Cluster[]): Promise<{ readonly rows: readonly Row[]; readonly lost: number }> {
    await this.produce([]);
    await waitFor(
      'all is replicated',
      async () => (await this.unreplicated(up.filter((one) => one !== this.current))) === 0,
    );
    const stored = new Map<Case, ReadonlySet<string>>();
    const duplicates = new Map<Case, readonly ReadonlySet<string>[]>();
    const reading = this.cases.map(async (of) => {
      const isDone = async () =>
        Object.values((await this.statistics(of, this.current)).subscriptions).every((one) => one.msgBacklog === 0);
      await waitFor(`${of.topic} has no backlog`, isDone);
      const textsOn = async (cluster: Cluster) => {
        const all = up.includes(cluster)
          ? await this.app(of, cluster).replay(of.topic, { atLeast: 1, quietMs: 2_000 })
          : [];
        return all.map(({ value }) => String(value));
      };
      const texts = await Promise.all(this.clusters.map(textsOn));
      stored.set(of, new Set(texts[this.clusters.indexOf(this.current)]));
      duplicates.set(
        of,
        texts.map((all) => new Set(all.filter((text, i) => all.indexOf(text) < i))),
      );
    });
    await Promise.all(reading);
    await Promise.all(this.subscribers.map((one) => this.leave(one)));
    const lost = [...this.sent].flatMap(([of, { confirmed }]) =>
      confirmed.filter((text) => !stored.get(of)?.has(text)),
    );
    return {
      rows: this.subscribers.map((one) =>
        this.rowOf(one, stored.get(one.of) ?? new Set(), duplicates.get(one.of) ?? []),
      ),
      lost: lost.length,
    };
  }

  close(): Promise<void> {
    return this.judge.close();
  }

  private app({ namespace }: Case, cluster = this.current, client = this.clients[0]): Application {
    return this.judge.application(client, { cluster, namespace });
  }

  private async statistics(of: Case, cluster: Cluster) {
    return (await this.app(of, cluster).admin('GET', of.topic, of.partitions ? 'partitioned-stats' : 'stats')) as {
      readonly subscriptions: Record<string, { readonly msgBacklog: number }>;
      readonly replication: Record<string, { readonly replicationBacklog: number }>;
    };
  }

  /** A consumer that is refused tries again, as the manual asks. */
  private async listen({ of, name, client, type, by, stays }: Subscriber, isLast: boolean): Promise<void> {
    const settings = {
      ...{ type, isReplicated: by === 'Pulsar', isCumulative: type === 'Exclusive' && !of.leavesOneOpen },
      leavesOpen: of.leavesOneOpen && !isLast ? [OPEN] : [],
    };
    for (let refusedAtMs: number | undefined; ; await sleep(100)) {
      const refusedMs = Date.now() - (refusedAtMs ?? Date.now());
      try {
        const leave = await this.app(of, this.current, client).listen(of.topic, name, settings);
        return void stays.push({ heard: [], refusedMs, leave });
      } catch (error) {
        if (!/ConsumerBusy/.test(String(error)) || refusedMs > 60_000) throw error;
        refusedAtMs ??= Date.now();
      }
    }
  }

  private async leave({ stays }: Subscriber): Promise<void> {
    const stay = stays.at(-1);
    if (stay !== undefined) stay.heard = await stay.leave();
  }

  /** A send to a killed cluster ends when its producer is closed. */
  private async write(of: Case, cluster: Cluster): Promise<void> {
    const sent = this.sent.get(of) ?? { next: 0, confirmed: [] };
    this.sent.set(of, sent);
    const producer = await this.app(of, cluster).producer(of.topic, { batchMessages: BATCH });
    if (sent.next === 0 && of.delayMs !== undefined) {
      await this.app(of, cluster).send(of.topic, [{ value: 'delayed', delayMs: of.delayMs }]);
      sent.confirmed.push('delayed');
    }
    let isStopped = false;
    const run = async () => {
      while (!isStopped) {
        const texts = Array.from({ length: BATCH }, () => String(sent.next++));
        const sending = producer.send(texts.map((value) => ({ value })));
        await Promise.allSettled([sending.then(() => sent.confirmed.push(...texts)), sleep(BATCH_MS)]);
      }
    };
    void run();
    const stop = () => {
      isStopped = true;
      return producer.close();
    };
    this.writers.push({ of, cluster, stop });
  }

  /** `duplicates` has, for each cluster, the messages that it stores twice. */
  private rowOf(
    { of, client, type, by, stays }: Subscriber,
    stored: ReadonlySet<string>,
    duplicates: readonly ReadonlySet<string>[],
  ): Row {
    /** For each processed message, how long before the end of its stay it was last processed. */
    const ages = new Map<string, number>();
    const moves = stays.map(({ heard, refusedMs }, i) => {
      const repeats = [...new Set(heard.map(({ text }) => text))].filter((text) => ages.has(text));
      const counted = repeats.filter((text) => !(of.leavesOneOpen && isInOpenBatch(text)));
      // A killed broker sends its last copies again when it returns. They reach consumers that have already moved.
      const isDuplicate = (text: string) => duplicates[i % 2]?.has(text) === true;
      const oldestOf = (texts: readonly string[]) => Math.max(0, ...texts.map((text) => ages.get(text) ?? 0));
      const oldestMs = oldestOf(counted.filter((text) => !isDuplicate(text)));
      const oldestDuplicateMs = oldestOf(counted.filter(isDuplicate));
      const isLast = i === stays.length - 1;
      for (const { text, atMs } of heard) {
        if (isLast || !of.leavesOneOpen || text !== OPEN) ages.set(text, (this.movedAtMs[i] ?? atMs) - atMs);
      }
      return { repeated: repeats.length, oldestMs, oldestDuplicateMs, refusedMs };
    });
    const skipped = [...stored].filter((text) => !ages.has(text)).length;
    return { title: of.title, client, type, by, skipped, moves: moves.slice(1) };
  }
}

/** One line for each case and way of following, with the lowest and highest figures of its clients and types. */
export function tableOf(rows: readonly Row[]): string {
  const span = (numbers: readonly number[]) => [...new Set([Math.min(...numbers), Math.max(...numbers)])].join('..');
  const lineOf = ({ title, by, moves }: Row) => {
    const same = rows.filter((one) => one.title === title && one.by === by);
    const cells = moves.map((_, i) => {
      const all = same.flatMap((one) => one.moves[i] ?? []);
      const most = (name: 'oldestMs' | 'oldestDuplicateMs' | 'refusedMs') =>
        (Math.max(...all.map((one) => one[name])) / 1_000).toFixed(1);
      const repeated = span(all.map((one) => one.repeated));
      return `${repeated} repeated, the oldest from ${most('oldestMs')} s before (of duplicates: ${most('oldestDuplicateMs')} s), refused for ${most('refusedMs')} s`;
    });
    return [title, by, `${span(same.map(({ skipped }) => skipped))} skipped`, ...cells].join(' | ');
  };
  return [...new Set(rows.map(lineOf))].join('\n');
}
