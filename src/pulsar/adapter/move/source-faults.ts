/** Finds the reasons why a move would harm its source, or could never be cut over. Changes nothing. */
import { parseEntry } from '../../../modules/entry/index.js';
import { systemClock, timeOfDay } from '../../../platform/index.js';
import type { Finding } from '../../../supervisor/ports/index.js';
import { isClassic, limitOf, readQuota, resultOf } from '../admin/index.js';
import { BrokerVersion } from '../classic/index.js';
import type { AuditedCluster } from '../connection/index.js';
import { type FoundTopic, firstPages, segmentStatistics } from './topics.js';

type Fault = Pick<Finding, 'what' | 'remedy'>;

/** The history may fill this fraction of a quota. The rest is for the messages that come while the copying begins. */
const QUOTA_FRACTION = 0.9;

/** The faults of a move that has not subscribed to its source yet. */
export async function sourceFaults(cluster: AuditedCluster, source: FoundTopic, readerName: string): Promise<Fault[]> {
  const tooOld = versionFault(cluster.name, await new BrokerVersion(cluster.admin).read());
  return tooOld ? [tooOld] : quotaFaults(cluster, source, readerName);
}

/** Producers with the access mode `ExclusiveWithFencing` came with Pulsar 2.11. An unknown form of a version passes. */
export function versionFault(cluster: string, version: string): Fault | undefined {
  const [, major, minor] = /^"?(\d+)\.(\d+)/.exec(version) ?? [];
  if (!(Number(major) < 2 || (Number(major) === 2 && Number(minor) < 11))) return undefined;
  return {
    what: `${cluster} has Pulsar ${major}.${minor}, which cannot fence producers, so the move could not be cut over`,
    remedy: `upgrade ${cluster} to Pulsar 3.0 or newer`,
  };
}

/** Returns why brokers would refuse to create a classic destination with this name. */
export function nameFault(as: string, partitions: number): Fault | undefined {
  const name = as.slice(as.lastIndexOf('/') + 1);
  if (!(partitions > 0 ? /-partition-/ : /-partition-\d+$/).test(name)) return undefined;
  return {
    what: `the destination ${as} cannot be created, because brokers take its name for that of a partition`,
    remedy: 'choose a name without -partition- in as',
  };
}

/**
 * The subscription of a move begins at the first entry, so that no entry is deleted before it is copied. That makes the whole history
 * a backlog. Above a quota, brokers then refuse the producers of the applications, or drop the history from the subscription.
 */
export async function quotaFaults(cluster: AuditedCluster, source: FoundTopic, readerName: string): Promise<Fault[]> {
  const { topic, layout } = source;
  const statistics = [...(await segmentStatistics(cluster.admin, topic, [...layout.segments.values()])).values()];
  const read = await readQuota(cluster.admin, topic, statistics[0] ?? {});
  // The inventory names the policies that the credentials may not read.
  if (read.type === 'unauthorized') return [];
  const quota = resultOf(read);
  const bytes = Math.max(0, ...statistics.map(({ storageSize }) => limitOf(storageSize ?? 0, 'storageSize')));
  const seconds = quota.ageMs > 0 ? await ageOf(cluster, source, readerName) : 0;
  const place = isClassic(topic) ? 'partition' : 'segment';
  return [
    { size: bytes, limit: quota.bytes, unit: 'bytes' },
    { size: seconds, limit: quota.ageMs / 1_000, unit: 's' },
  ].flatMap(({ size, limit, unit }) => {
    if (limit === 0 || size < limit * QUOTA_FRACTION) return [];
    return {
      what: `a ${place} of the source has ${size} ${unit} of history, and a backlog quota of ${limit} ${unit}. The history would be the backlog of the move, so the brokers would refuse producers or drop it`,
      remedy: `lift the quota, or raise it to ${2 * size} ${unit}, until the move is up to date`,
    };
  });
}

/** The age of the oldest entry, in seconds. */
async function ageOf(cluster: AuditedCluster, source: FoundTopic, readerName: string): Promise<number> {
  let oldestMs = timeOfDay(systemClock);
  for await (const [, [first]] of firstPages(cluster, source, readerName)) {
    if (first !== undefined) oldestMs = Math.min(oldestMs, parseEntry(first.bytes).publishedAtMs);
  }
  return Math.round((timeOfDay(systemClock) - oldestMs) / 1_000);
}
