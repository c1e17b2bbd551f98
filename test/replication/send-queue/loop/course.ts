/** Two clusters that both take writes, through layout changes, retention, crashes, clock jumps, a bad network and restores. */
import { seededRandom } from 'isthmus/testing';
import { Cluster } from './cluster.js';
import { Host } from './course-host.js';
import { Time } from './stage.js';

export const KEYS = ['anna', 'ben', 'carla', 'dan', 'eve', 'lena'];
const ROUNDS = 12;
/** Longer than a call of the store can take, so that no call spans a failover. */
const FAILOVER_MS = 700;
const REPLICA_LAG_MS = 4_000;
const HOUR_MS = 3_600_000;

export interface Kind {
  /** The clusters that go back, up to twice each. */
  readonly restored: readonly string[];
  /** True if they go back further than a replica can lag. */
  readonly hasOldBackups?: boolean;
  /** A host deletes nothing, or what its loop has released, or also other batches and segments. */
  readonly retention: 'none' | 'released' | 'careless';
}

interface Backup {
  readonly atMs: number;
  readonly restore: () => void;
}

export async function runCourse(seed: number, kind: Kind): Promise<readonly [Host, Host]> {
  const random = seededRandom(seed);
  const below = (count: number) => Math.floor(random() * count);
  const time = new Time();
  // A clock can be set back by an hour.
  await time.pass(2 * HOUR_MS);
  const mayLose = kind.retention === 'careless' || (kind.retention === 'released' && kind.hasOldBackups === true);
  const [east, west] = ['east', 'west'].map((name) => {
    const hasSlowLoop = below(4) === 0;
    // With `maxReplicaLagMs: 0`, a host promises that no replica lags.
    const isLagNeeded = kind.retention !== 'none' && kind.restored.length > 0;
    const maxReplicaLagMs = isLagNeeded || below(2) === 0 ? REPLICA_LAG_MS : 0;
    // Positions have gaps, so a plain list cannot show the deletion of a batch that no loop has read.
    const habits = { maxReplicaLagMs, namesDeletions: mayLose || below(2) === 0, hasSlowLoop };
    return new Host(new Cluster(name, time), habits, time, below);
  }) as [Host, Host];
  const hosts = [east, west];
  const peerOf = (one: Host) => (one === east ? west : east);
  const backups = new Map<Host, Backup[]>();
  const quietRound = below(8 * ROUNDS);
  let count = 0;

  async function goBack(one: Host): Promise<void> {
    const all = backups.get(one) ?? [];
    const usable = all.filter(({ atMs }) => kind.hasOldBackups || time.nowMs - atMs < REPLICA_LAG_MS);
    const backup = usable[below(usable.length)];
    if (backup === undefined) return;
    backup.restore();
    backups.set(one, all.slice(0, all.indexOf(backup) + 1));
    one.restores++;
    one.downUntilMs = time.nowMs + FAILOVER_MS;
    if (below(2) === 0) one.restart(peerOf(one));
    await time.pass(FAILOVER_MS);
    await one.takeLateRequests();
  }

  async function work(one: Host): Promise<void> {
    const { cluster } = one;
    if (below(10) === 0) {
      cluster.skewMs = [0, 1 + below(5_000), 1 + below(HOUR_MS), -below(HOUR_MS)][below(4)] as number;
    }
    if (kind.restored.includes(cluster.name)) {
      backups.set(one, [...(backups.get(one) ?? []), { atMs: time.nowMs, restore: cluster.backUp() }]);
    }
    if (below(3) === 0) {
      const boundaries = [0x4000, 0x8000, 0xc000].filter(() => below(2) === 0);
      cluster.reshape(boundaries, 1 + below(2));
    }
    for (let batches = below(3); batches > 0; batches--) {
      const keys = KEYS.filter(() => below(3) === 0);
      cluster.produce(keys, `${count++}`);
    }
    if (below(8) === 0) one.restart(peerOf(one));
    if (below(12) === 0) one.cutOffUntilMs = time.nowMs + below(8_000);
    if (below(4) === 0) await one.takeLateRequests();
  }

  for (const one of hosts) one.restart(peerOf(one));
  for (let round = 0; round < ROUNDS; round++) {
    for (const one of hosts) if (one.restores < 2 && below(4) === 0) await goBack(one);
    for (const one of hosts) await work(one);
    await time.pass(round === quietRound ? 120_000 : 20 * (1 + below(150)));
    for (const one of kind.retention === 'none' ? [] : hosts) {
      one.prune(kind.retention === 'careless');
      one.retain(kind.retention === 'careless');
    }
  }

  for (const one of hosts) one.hasFaults = false;
  await time.pass(10_000);
  const isCaughtUp = () => hosts.every(({ loops }) => loops.every((loop) => loop.status().isCaughtUp));
  // A check must find the restores that no request has shown.
  for (let seconds = 0, calm = 0; seconds < 300 && calm < 6; seconds++) {
    await time.pass(1_000);
    calm = isCaughtUp() ? calm + 1 : 0;
  }
  for (const one of hosts) await one.takeLateRequests();
  return [east, west];
}
