/** The two clusters in one process, with the faults that stop or delay replication. */

import type { Notifier } from '../../../../src/platform/index.js';
import type { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import type {
  DirectionConnection,
  EntrySource,
  RemoteTopic,
  StoredEntry,
  SupervisedCluster,
} from '../../../../src/supervisor/ports/index.js';
import { Outage } from '../../../../src/testing/simulator/process.js';
import type { Claims } from '../link/claims.js';
import type { Agent } from '../supervision/agent.js';

/** For each fault, the calls that fail with an answer of the broker, and those that wait until the fault has ended. */
const EFFECTS = {
  dispatchRate: {},
  openTransaction: { waits: ['read'] },
  consumerRefused: { fails: ['read'], answer: 'Topic reached max consumers limit' },
  producerRefused: { fails: ['open'], answer: 'Topic reached max producers limit' },
  silentLink: { waits: ['open', 'write', 'load', 'connect'] },
  destinationDown: { fails: ['prepare', 'open', 'write', 'load', 'connect'], answer: 'connect ECONNREFUSED' },
  statisticsRefused: { fails: ['backlog'], answer: 'the role has too few permissions' },
  statisticsHang: { waits: ['backlog'] },
  acknowledgementRefused: { fails: ['acknowledge'], answer: 'the cursor cannot be stored' },
  segmentsLocked: { waits: ['claim'] },
} as const;

export type Fault = keyof typeof EFFECTS;
export const FAULTS = Object.keys(EFFECTS) as readonly Fault[];

interface Effect {
  readonly fails?: readonly string[];
  readonly answer?: string;
  readonly waits?: readonly string[];
}

/** The state of both clusters. */
export interface Clusters {
  readonly east: MemoryTopic;
  readonly west: MemoryTopic;
  readonly isShared: boolean;
  readonly claims: Claims;
  readonly faults: ReadonlySet<Fault>;
  /** True while the processes report that `east` does not answer, although its topic does. If unset at a start, `east` has no `conditions`. */
  readonly isSourceSilent: boolean | undefined;
  /** The pauses that are stored for all processes. */
  readonly pauses: ReadonlySet<undefined>;
  /** Wakes when a fault or a pause begins or ends. */
  readonly changes: Notifier;
  /** Is called with each entry that a read returns under a dispatch rate. */
  noteThrottled(segmentId: number, entry: StoredEntry): void;
}

/** Under a dispatch rate, a segment delivers one entry in this time. */
const DISPATCH_MS = 10_000;

export function clustersOf(world: Clusters, agent: Agent): readonly SupervisedCluster[] {
  const ports = new Ports(world, agent);
  const backlogs = () =>
    ports.call(
      'backlog',
      () => new Map([...world.east.layout.segments.keys()].map((id) => [id, world.east.backlog(id, 'west')])),
    );
  const silence = { code: 'clusterUnreachable', place: { cluster: 'east' }, cause: 'no state topic' } as const;
  return [
    {
      name: 'east',
      sharesSegments: world.isShared,
      ...(world.isSourceSilent !== undefined && { conditions: () => (world.isSourceSilent ? [silence] : []) }),
      openTopic: () => ({ connect: () => ports.connect(), backlogs }),
    },
    { name: 'west', prepare: () => ports.call('prepare', () => []), openTopic: () => ({}) },
  ];
}

class Ports {
  constructor(
    private readonly world: Clusters,
    private readonly agent: Agent,
  ) {}

  /** Rejects or waits while a fault affects the call. */
  private async pass(name: string, signal = new AbortController().signal): Promise<void> {
    for (; ; await this.world.changes.changed(signal)) {
      const effects = Array.from(this.world.faults, (fault): Effect => EFFECTS[fault]);
      const refusal = effects.find(({ fails }) => fails?.includes(name));
      if (refusal !== undefined) throw new Outage(refusal.answer);
      if (!effects.some(({ waits }) => waits?.includes(name))) return;
    }
  }

  async call<T>(name: string, serve: () => T | Promise<T>): Promise<T> {
    await this.agent.call(name, () => this.pass(name));
    return this.agent.call(name, serve);
  }

  async connect(): Promise<DirectionConnection> {
    const { world } = this;
    await this.call('connect', () => undefined);
    const cursors = world.east.cursors('west');
    const onChange = (listener: () => void) => {
      const ending = new AbortController();
      const follow = async () => {
        for (;;) {
          await world.changes.changed(ending.signal);
          if (this.agent.process.isAlive) listener();
        }
      };
      follow().catch(() => undefined);
      return () => ending.abort();
    };
    return {
      source: this.source(),
      remote: this.remote(),
      cursors: {
        load: () => this.call('load', () => cursors.load()),
        write: (records) => this.call('write', () => cursors.write(records)),
      },
      pauses: { paused: world.pauses, onChange },
    };
  }

  private source(): EntrySource {
    const { world, agent } = this;
    const source = world.east.source('west');
    const claim: EntrySource['claim'] = async (segmentId, signal) => {
      await agent.call('claim', () => this.pass('claim', signal));
      return world.claims.claim(agent.process, segmentId, signal);
    };
    const read: EntrySource['read'] = async (segmentId, after, options) => {
      const { signal } = options;
      await this.pass('read', signal);
      const result = await source.read(segmentId, after, options);
      await this.pass('read', signal);
      const [first] = result.entries;
      if (!world.faults.has('dispatchRate') || first === undefined) return result;
      await agent.clock.sleep(DISPATCH_MS, signal);
      world.noteThrottled(segmentId, first);
      return { entries: [first], ended: false };
    };
    return {
      cluster: 'east',
      ...(world.isShared ? { claim } : {}),
      layouts: (signal) => this.whileAlive(source.layouts(signal)),
      lastPosition: (id) => this.call('lastPosition', () => source.lastPosition(id)),
      acknowledged: (id) => this.call('acknowledged', () => source.acknowledged(id)),
      backlog: (id) => this.call('backlog', () => source.backlog(id)),
      read: (...args) => agent.call('read', () => read(...args)),
      // As on Pulsar, a dispatch rate does not limit these two.
      ...(source.holds && { holds: source.holds }),
      ...(source.deletedUpTo && { deletedUpTo: source.deletedUpTo }),
      acknowledge: (id, position) => this.call('acknowledge', () => source.acknowledge(id, position)),
      release: () => source.release(),
    };
  }

  private remote(): RemoteTopic {
    const { process } = this.agent;
    const remote = this.world.west.remote('east');
    const open: RemoteTopic['open'] = async (source, segmentId, onResult) => {
      const opened = await remote.open(source, segmentId, (result) => process.isAlive && onResult(result));
      if (opened.type === 'opened' && process.isAlive) process.onDeath.push(() => void opened.producer.close());
      else if (opened.type === 'opened') await opened.producer.close();
      return opened;
    };
    return {
      ...remote,
      layouts: (signal) => this.whileAlive(remote.layouts(signal)),
      open: (...args) => this.call('open', () => open(...args)),
    };
  }

  private async *whileAlive<T>(values: AsyncIterable<T>): AsyncIterable<T> {
    for await (const value of values) yield await this.agent.call('layouts', () => value);
  }
}
