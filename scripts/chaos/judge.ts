/**
 * Judges the history of a fault run. It shares no code with isthmus, and knows only what Pulsar's own clients have seen.
 *
 * The measure is what the source has stored, because Pulsar's producer sometimes stores a message twice or out of order. Every
 * other cluster must have exactly these messages, and those of each key in the same order.
 */
import { type History, originOf, placeOf, type Sighting } from './history.js';

export interface Finding {
  readonly kind:
    | 'notOnSource'
    | 'lost'
    | 'doubled'
    | 'changed'
    | 'outOfOrder'
    | 'notDelivered'
    | 'deliveredOutOfOrder'
    | 'skippedBySwitch';
  readonly text: string;
}

/** Compares what the clusters have stored. */
export function judgeStored(history: History, clusters: readonly string[]): Finding[] {
  const stored = new Map(clusters.map((cluster) => [cluster, storedOn(history, cluster)]));
  return clusters.flatMap((source) => {
    const originals = (stored.get(source) ?? []).filter((one) => isOriginal(one));
    const ids = new Set(originals.map(({ id }) => id));
    const absent = history.of('sent', source).filter(({ id }) => !ids.has(id));
    return [
      ...absent.map((one): Finding => {
        return { kind: 'notOnSource', text: `${describe(one)} has a receipt, but ${source} does not have it` };
      }),
      ...(stored.get(source) ?? [])
        .filter((one) => !isOriginal(one) && (originOf(one) === source || !clusters.includes(originOf(one))))
        .map((one): Finding => {
          if (originOf(one) !== source) return { kind: 'changed', text: `no producer has written ${describe(one)}` };
          return { kind: 'doubled', text: `${describe(one)} has come back from ${one.replicatedFrom}` };
        }),
      ...clusters
        .filter((destination) => destination !== source)
        .flatMap((destination) => {
          const copies = (stored.get(destination) ?? []).filter(
            (one) => originOf(one) === source && !history.isForgotten(one),
          );
          return compare(originals, copies, destination);
        }),
    ];
  });
}

/** Both lists are in stored order. If the source has a message twice, its first copy belongs to the first original. */
function compare(originals: readonly Sighting[], copies: readonly Sighting[], destination: string): Finding[] {
  const findings: Finding[] = [];
  const unmatched = groupBy(originals, ({ id }) => id);
  const matched = new Map<string, { readonly original: Sighting; readonly copy: Sighting }>();
  const latestOfKey = new Map<string, Sighting>();
  for (const copy of copies) {
    const original = unmatched.get(copy.id)?.shift();
    if (original === undefined) {
      const earlier = matched.get(copy.id);
      findings.push(
        earlier === undefined
          ? { kind: 'notOnSource', text: `${describe(copy)} is a copy of a message that its source does not have` }
          : {
              kind: 'doubled',
              text: `${describe(earlier.original)} is on ${destination} at ${placeOf(earlier.copy)} and at ${placeOf(copy)}`,
            },
      );
      continue;
    }
    matched.set(copy.id, { original, copy });
    if (copy.key !== original.key || copy.checksum !== original.checksum || copy.replicatedFrom !== original.cluster) {
      findings.push({
        kind: 'changed',
        text: `${describe(copy)} differs in key, value or origin from ${describe(original)}`,
      });
    }
    const later = overtaker(latestOfKey, original);
    if (later !== undefined) {
      const text = `${describe(original)} is on ${destination} at ${placeOf(copy)}, after the later ${later.id}`;
      findings.push({ kind: 'outOfOrder', text });
    }
  }
  for (const original of [...unmatched.values()].flat()) {
    findings.push({ kind: 'lost', text: `${describe(original)} is not stored on ${destination}` });
  }
  return findings;
}

/** Checks that the consumer that stays on a cluster has received all that the cluster has stored, in the order of each key. */
export function judgeDelivered(history: History, cluster: string): Finding[] {
  const delivered = history.of('staying', cluster);
  const places = new Set(delivered.map(placeOf));
  const findings = storedOn(history, cluster)
    .filter((one) => !places.has(placeOf(one)))
    .map(
      (one): Finding => ({ kind: 'notDelivered', text: `${describe(one)} is stored, but the consumer did not get it` }),
    );
  const latestOfKey = new Map<string, Sighting>();
  for (const one of delivered) {
    const later = overtaker(latestOfKey, one);
    if (later === undefined) continue;
    findings.push({ kind: 'deliveredOutOfOrder', text: `the consumer got ${describe(one)} after ${describe(later)}` });
  }
  return findings;
}

/** Checks that the consumer that moves between the clusters has received each message on one of them. */
export function judgeMoved(history: History, clusters: readonly string[]): Finding[] {
  const received = new Set(clusters.flatMap((cluster) => history.of('moving', cluster).map(({ id }) => id)));
  return originalsOf(history, clusters)
    .filter(({ id }) => !received.has(id))
    .map((one) => ({ kind: 'skippedBySwitch', text: `the moved consumer never got ${describe(one)}` }));
}

/** The messages that applications have stored on the clusters. */
export function originalsOf(history: History, clusters: readonly string[]): Sighting[] {
  return clusters.flatMap((cluster) => history.of('stored', cluster).filter(isOriginal));
}

function isOriginal(one: Sighting): boolean {
  return one.replicatedFrom === '' && originOf(one) === one.cluster;
}

/** Returns a later message of the same key that was passed before `one`. Otherwise remembers `one` as the latest of its key. */
function overtaker(latestOfKey: Map<string, Sighting>, one: Sighting): Sighting | undefined {
  if (one.key === '') return undefined;
  const latest = latestOfKey.get(one.key);
  if (latest !== undefined && byPlace(latest, one) > 0) return latest;
  latestOfKey.set(one.key, one);
  return undefined;
}

/** Returns the messages of a cluster, in the order of its segments and positions. */
export function storedOn(history: History, cluster: string): Sighting[] {
  return history.of('stored', cluster).sort(byPlace);
}

/** The order of the messages of a key on one cluster. A segment has a higher id than the segments that it replaces. */
function byPlace(a: Sighting, b: Sighting): number {
  return a.segmentId - b.segmentId || a.ledgerId - b.ledgerId || a.entryId - b.entryId || a.index - b.index;
}

function describe(one: Sighting): string {
  return `${one.id} (${one.key === '' ? 'no key' : `key ${one.key}`}, at ${placeOf(one)} of ${one.cluster})`;
}

export function groupBy<T>(items: readonly T[], nameOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(nameOf(item));
    if (group === undefined) groups.set(nameOf(item), [item]);
    else group.push(item);
  }
  return groups;
}
