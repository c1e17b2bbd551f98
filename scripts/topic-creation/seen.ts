/**
 * What unmodified Pulsar 5.0.1 brokers do if a topic exists on only one of two clusters, or differs between them, with classic
 * geo-replication from one to the other. `npm run write -- topic-creation` compares this with isthmus.
 */
import type { CreationPhase, LocalKind, RemoteKind } from '../../src/supervisor/core/topic-creation/index.js';

/**
 * The observed behaviour of a broker in one scenario, with automatic topic creation enabled (`on`) and disabled (`off`).
 * Undefined means not tested.
 */
export interface Seen {
  readonly local: LocalKind;
  readonly remote: RemoteKind;
  readonly phase: CreationPhase;
  readonly on?: string;
  readonly off?: string;
}

const RUNS = 'replicates';
const STUCK = 'does not start; retries forever, and the admin REST shows only `connected: false`';
const NOTHING = 'replicates nothing and creates nothing';

export const SEEN: readonly Seen[] = [
  {
    local: 'nonPartitioned',
    remote: 'missing',
    phase: 'waiting',
    on: 'creates a plain topic and replicates',
    off: STUCK,
  },
  { local: 'nonPartitioned', remote: 'nonPartitioned', phase: 'waiting', on: RUNS, off: RUNS },
  { local: 'nonPartitioned', remote: 'partitioned', phase: 'waiting', on: STUCK, off: STUCK },
  {
    local: 'nonPartitioned',
    remote: 'orphans',
    phase: 'waiting',
    on: 'creates a plain topic in addition to the partitions, and replicates',
    off: STUCK,
  },
  {
    local: 'nonPartitioned',
    remote: 'scalable',
    phase: 'waiting',
    on: 'creates a plain topic in addition to the scalable one, and replicates',
    off: STUCK,
  },
  {
    local: 'nonPartitioned',
    remote: 'missing',
    phase: 'running',
    on: 'creates the topic again within a second',
    off: 'if the remote allows auto-creation, the producer reconnects and creates the topic again after 0.15 s; otherwise the broker retries without a pause and fills its log (23 MB per second for three topics)',
  },
  {
    local: 'nonPartitioned',
    remote: 'namespaceMissing',
    phase: 'waiting',
    on: 'retries, and replicates one second after the namespace exists',
  },
  {
    local: 'nonPartitioned',
    remote: 'unknown',
    phase: 'waiting',
    on: 'retries, and logs an error each time',
    off: 'retries, and logs an error each time',
  },
  {
    local: 'partitioned',
    remote: 'missing',
    phase: 'waiting',
    on: 'creates the partitioned topic with the local count and replicates',
    off: STUCK,
  },
  {
    local: 'partitioned',
    remote: 'nonPartitioned',
    phase: 'waiting',
    on: 'does not start; the broker refuses to enable replication of the topic (412)',
    off: STUCK,
  },
  { local: 'partitioned', remote: 'equal', phase: 'waiting', on: RUNS, off: RUNS },
  {
    local: 'partitioned',
    remote: 'equalAbsent',
    phase: 'waiting',
    off: 'its producers create the partitions, even where the remote forbids auto-creation',
  },
  {
    local: 'partitioned',
    remote: 'smaller',
    phase: 'waiting',
    on: 'does not start, not even for the matching partitions; if replication is enabled on the topic, or the topic is created later, it leaves partitions on the remote that the partition count there does not include',
    off: STUCK,
  },
  {
    local: 'partitioned',
    remote: 'smaller',
    phase: 'running',
    on: 'expands the remote at once',
    off: 'expands the remote at once too',
  },
  {
    local: 'partitioned',
    remote: 'larger',
    phase: 'waiting',
    on: 'does not start; the broker refuses to enable replication of the topic (412)',
    off: STUCK,
  },
  {
    local: 'partitioned',
    remote: 'larger',
    phase: 'running',
    on: 'continues, but a replicator that is restarted does not start again',
  },
  {
    local: 'partitioned',
    remote: 'orphansBelow',
    phase: 'waiting',
    on: 'creates the partitioned topic with the local count and replicates',
    off: STUCK,
  },
  {
    local: 'partitioned',
    remote: 'scalable',
    phase: 'waiting',
    on: 'creates the partitioned topic in addition to the scalable one, and replicates',
    off: STUCK,
  },
  ...(['missing', 'nonPartitioned', 'partitioned', 'orphans', 'sameSegments', 'otherSegments'] as const).map(
    (remote) => ({ local: 'scalable' as const, remote, phase: 'waiting' as const, on: NOTHING, off: NOTHING }),
  ),
];
