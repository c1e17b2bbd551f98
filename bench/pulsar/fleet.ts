/** Many topics in a namespace of their own, which one replicator copies from the source to the far cluster. */
import { expectOk } from '../../scripts/real-brokers/rest.js';
import { ConcurrencyLimit } from '../../src/platform/index.js';
import type { ReplicatorProcess } from './replicator-process.js';
import { rest } from './rest.js';
import type { Site, Testbed } from './testbed.js';
import { firstSegment } from './ways.js';

export interface Contender {
  readonly name: string;
  /** isthmus replicates scalable topics, and moves classic ones. Pulsar's own replicator copies classic topics. */
  readonly kind: 'replicate' | 'move' | 'pulsar';
  readonly program?: string;
  readonly profileFolder?: string | undefined;
}

export interface Builds {
  readonly rounds: number;
  readonly otherPrograms: readonly string[];
  readonly profileFolder?: string | undefined;
}

export const PULSAR: Contender = { name: 'Pulsar', kind: 'pulsar' };

export function buildsOf(kind: Contender['kind'], { otherPrograms, profileFolder }: Builds): readonly Contender[] {
  return [
    { name: 'isthmus', kind, profileFolder },
    ...otherPrograms.map((program) => ({ name: program, kind, program })),
  ];
}

const AT_ONCE = 8;
const START_MS = 900_000;
let fleets = 0;

export class Fleet {
  readonly namespace = `public/fleet-${++fleets}`;
  /** The names of the Pulsar topics that store the entries. */
  readonly names: readonly string[];
  process: ReplicatorProcess | undefined;
  /** The critical problems that the status has shown during the start. */
  readonly alarms = new Set<string>();
  private readonly topics: readonly string[];

  constructor(
    private readonly bed: Testbed,
    readonly contender: Contender,
    count: number,
  ) {
    this.topics = Array.from({ length: count }, (_, i) => `${this.namespace}/t${i}`);
    this.names = this.topics.map((topic) =>
      contender.kind === 'replicate' ? firstSegment(topic) : `persistent://${topic}`,
    );
  }

  /** With `retains`, the source keeps the messages from before the start. A move expects the same policy on its destination. */
  async create(retains = false): Promise<void> {
    const { source, far } = this.bed;
    for (const { broker, admin, name } of [far, source]) {
      const retention = retains && { retention_policies: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } };
      await rest(broker, 'PUT', `namespaces/${this.namespace}`, {
        bundles: { numBundles: 1 },
        replication_clusters: [name],
        ...retention,
      });
      await onEach(this.topics, async (topic) => {
        if (this.contender.kind === 'replicate') expectOk(await admin.createScalable(topic, 1));
        else await rest(broker, 'PUT', `persistent/${topic}`);
      });
    }
  }

  /** Resolves when isthmus knows the backlog of each topic, or when Pulsar has accepted the policy. */
  async start(): Promise<void> {
    const { bed, namespace, topics } = this;
    const { source, far } = bed;
    const { kind, program, profileFolder } = this.contender;
    if (kind === 'pulsar') return this.replicateTo([source, far]);
    const moves = { [`${namespace}/*`]: { from: source.name, to: far.name } };
    const selection =
      kind === 'move' ? { settings: { topics: [], moves } } : { directions: `${source.name} -> ${far.name}` };
    this.process = bed.startProcess({
      sites: [source, far],
      distant: [far],
      namespace,
      program,
      profileFolder,
      ...selection,
    });
    await this.process.until(
      'all topics have started',
      ({ lags = [], problems = [] }) => {
        for (const { code, severity } of problems) if (severity === 'critical') this.alarms.add(code);
        return lags.filter(({ backlog }) => backlog !== undefined).length === topics.length;
      },
      START_MS,
    );
  }

  /** Ends the replication, and frees the brokers of the topics. */
  async stop(): Promise<void> {
    const { source, far } = this.bed;
    // Only an orderly stop writes a profile.
    await this.process?.stop(this.contender.profileFolder === undefined ? 'SIGKILL' : 'SIGTERM');
    if (this.contender.kind === 'pulsar') await this.replicateTo([source]);
    await this.bed.network.setBandwidth();
    for (const { broker } of [source, far]) await rest(broker, 'PUT', `namespaces/${this.namespace}/unload`);
  }

  private async replicateTo(sites: readonly Site[]): Promise<void> {
    await rest(
      this.bed.source.broker,
      'POST',
      `namespaces/${this.namespace}/replication`,
      sites.map(({ name }) => name),
    );
  }
}

export function onEach<T>(names: readonly string[], work: (name: string) => Promise<T>): Promise<T[]> {
  const turns = new ConcurrencyLimit(AT_ONCE);
  return Promise.all(names.map((name) => turns.run(() => work(name))));
}

/** Returns what the topics of a namespace have received since they were loaded. */
export async function received({ broker }: Site, namespace: string, unit: 'bytes' | 'messages'): Promise<number> {
  const response = await fetch(`${broker.adminUrl}/metrics/`);
  const series = new RegExp(`^pulsar_in_${unit}_total\\{.*namespace="${namespace}".*\\} (\\S+)`, 'gm');
  const values = Array.from((await response.text()).matchAll(series), ([, value]) => Number(value));
  if (values.length === 0) throw new Error(`the metrics of ${broker.name} have no topic of ${namespace}`);
  return values.reduce((sum, value) => sum + value);
}
