/** The history of a fault run: each time that one of Pulsar's clients has seen a message. */

/**
 * - `sent`: a producer got the receipt of the message.
 * - `stored`: the reader of a segment has read it.
 * - `staying`: the stream consumer that stays on its cluster has received it.
 * - `moving`: the stream consumer that `isthmus switch` moves between the clusters has received it.
 */
const TYPES = ['sent', 'stored', 'staying', 'moving'] as const;

/** A line of the history. Its fields are separated by blanks, in this order. */
export interface Sighting {
  readonly type: (typeof TYPES)[number];
  readonly cluster: string;
  readonly atMs: number;
  /** The cluster on which the message was written, and a number: `a-17`. */
  readonly id: string;
  readonly writtenMs: number;
  /** Empty for a message without a key. */
  readonly key: string;
  /** The CRC-32 of the value. */
  readonly checksum: number;
  /** Empty for a message that is no copy. */
  readonly replicatedFrom: string;
  readonly segmentId: number;
  readonly ledgerId: number;
  readonly entryId: number;
  /** The index of the message in its batch. */
  readonly index: number;
}

/** Returns undefined for other output of the Java process, such as a warning of the JVM. */
export function parseSighting(line: string): Sighting | undefined {
  const fields = line.split(' ');
  const [name, cluster = '', atMs, id = '', writtenMs, key = '', checksum, replicatedFrom = ''] = fields;
  const type = TYPES.find((one) => one === name);
  if (type === undefined) return undefined;
  const [segmentId = 0, ledgerId = 0, entryId = 0, index = 0] = fields.slice(8).map(Number);
  return {
    type,
    cluster,
    atMs: Number(atMs),
    id,
    writtenMs: Number(writtenMs),
    key,
    checksum: Number(checksum),
    replicatedFrom,
    segmentId,
    ledgerId,
    entryId,
    index,
  };
}

export function originOf({ id }: Sighting): string {
  return id.slice(0, id.indexOf('-'));
}

/** Names the place of a message on its cluster. */
export function placeOf({ segmentId, ledgerId, entryId, index }: Sighting): string {
  return `${ledgerId}:${entryId}:${index} in segment ${segmentId}`;
}

/** A cluster has forgotten all that it stored between these two times. Its applications were stopped at both. */
export interface Restore {
  readonly cluster: string;
  readonly backupMs: number;
  readonly restoredMs: number;
}

/** Keeps the first sighting of each place by each kind of client, because clients get messages again after a fault. */
export class History {
  /** The number of sightings that were kept. */
  size = 0;
  /** The number of all sightings, with the repeated ones. */
  lines = 0;
  readonly restores: Restore[] = [];
  private readonly sightings = new Map<string, Map<string, Sighting>>();

  add(sighting: Sighting): void {
    this.lines++;
    const name = `${sighting.type} ${sighting.cluster}`;
    const places = this.sightings.get(name) ?? new Map<string, Sighting>();
    this.sightings.set(name, places);
    // With the id, a place that has changed its message counts twice, so that the judge sees both messages.
    const place = `${sighting.segmentId} ${sighting.ledgerId} ${sighting.entryId} ${sighting.index} ${sighting.id}`;
    if (places.has(place)) return;
    places.set(place, sighting);
    this.size++;
  }

  /** Drops what was seen on a cluster since its backup, because other messages get those places. */
  restored(restore: Restore): void {
    this.restores.push(restore);
    for (const type of TYPES) {
      const places = this.sightings.get(`${type} ${restore.cluster}`);
      for (const [place, { atMs }] of places ?? []) if (atMs >= restore.backupMs) places?.delete(place);
    }
  }

  /** True for a message that its source has forgotten. Other clusters may have its copy. */
  isForgotten(one: Sighting): boolean {
    return this.restores.some(
      ({ cluster, backupMs, restoredMs }) =>
        cluster === originOf(one) && backupMs <= one.writtenMs && one.writtenMs <= restoredMs,
    );
  }

  /** The sightings of a type on a cluster, in the order in which they were made. */
  of(type: Sighting['type'], cluster: string): Sighting[] {
    return [...(this.sightings.get(`${type} ${cluster}`)?.values() ?? [])];
  }
}
