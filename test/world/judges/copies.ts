/** Compares the history of a source with that of its destination. */
import type { Disk } from '../broker/disk.js';
import { uses } from '../plan/features.js';
import { NAMESPACE } from '../plan/mix.js';
import type { World } from '../world.js';
import { type Direction, isAt, type Message } from './record.js';

export interface Missing extends Message {
  /** The segment of the source. */
  readonly segmentId: number;
  /** True if the source could still deliver the message. */
  readonly isRetained: boolean;
}

/**
 * Returns the messages that the destination lacks, of those that were published on the source and belong to its present history.
 * It leaves out messages from before the destination's topic was last deleted, deleted messages from before isthmus first
 * subscribed, and those that the operator has given up: with `skip` or `accept-loss`, with a reset to the end, or with a start at the end.
 */
export function missingOf(world: World, direction: Direction): Missing[] {
  const { topic, from, to } = direction;
  const [source, destination] = [world.broker(from).disk, world.broker(to).disk];
  const copied = new Set(destination.history.flatMap(({ entry }) => entry.payloads));
  const deletion = world.record.causesOf(direction).findLast((one) => one.kind === 'recreation' && one.cluster === to);
  const resets = world.record.resets.filter((one) => isAt(one, direction) && one.startAt === 'latest');
  const givenUpMs = Math.max(deletion?.atMs ?? 0, ...resets.map(({ untilMs }) => untilMs));
  const sendsOld = !uses(world.mix, 'startsAtEnd');
  const missing = source.history.flatMap(({ topic: name, segmentId, entry }) => {
    if (name !== topic || entry.origin !== undefined || entry.publishedAtMs <= givenUpMs) return [];
    const messages = entry.payloads.flatMap((one) => (copied.has(one) ? [] : (world.record.messages.get(one) ?? [])));
    return messages.map((message) => ({ ...message, segmentId }));
  });
  const retained = missing.length === 0 ? new Set() : retainedOn(source);
  return missing
    .filter(({ isLarge, payload }) => !(isLarge && to === 'b') && !world.record.accepted.has(`${to} ${payload}`))
    .map((message) => ({ ...message, isRetained: retained.has(message.payload) }))
    .filter(
      ({ isRetained, subscriptions }) => (isRetained && sendsOld) || [...subscriptions].some((name) => isOf(to, name)),
    );
}

/** The messages whose copies were deleted with the destination's topic, after a stored cursor had passed them, and are still missing. */
export function deletedWithDestination(world: World, direction: Direction): Message[] {
  const { record } = world;
  const { topic, from, to } = direction;
  const [source, destination] = [world.broker(from).disk, world.broker(to).disk];
  const deletion = record.causesOf(direction).findLast((one) => one.kind === 'recreation' && one.cluster === to);
  if (deletion === undefined) return [];
  const copied = new Set(destination.history.flatMap(({ entry }) => entry.payloads));
  return source.history
    .flatMap(({ topic: name, entry }) => (name === topic && entry.origin === undefined ? entry.payloads : []))
    .filter(
      (one) => !copied.has(one) && record.passed.has(`isthmus.${to} ${one}`) && !record.accepted.has(`${to} ${one}`),
    )
    .flatMap((one) => record.messages.get(one) ?? [])
    .filter(({ deletions }) => deletions.some(({ cluster, atMs }) => cluster === to && atMs <= deletion.atMs));
}

/** True if a direction has met only one restore, with retention, and its clusters still work. That is no cause for a loss. */
export function mustBeHealed({ record, mix, broken }: World, direction: Direction): boolean {
  const [cause, another] = record.causesOf(direction);
  const retains = (mix.policies.retention?.retentionTimeInMinutes ?? 0) !== 0;
  const works = !broken.has(direction.from) && !broken.has(direction.to);
  return cause?.kind === 'restore' && another === undefined && retains && works;
}

/** True for the subscription with which isthmus replicates or moves a topic to a cluster. */
function isOf(to: string, subscription: string): boolean {
  return subscription === `isthmus.${to}` || subscription.startsWith('isthmus.move-');
}

/** A chunked message counts if its first chunk is there. So does a message in a compacted view. */
function retainedOn({ topics }: Disk): ReadonlySet<string> {
  const stored = [...topics].flatMap(([name, topic]) => (name.includes(`//${NAMESPACE}/`) ? topic : []));
  const entries = stored.flatMap(({ ledgers, compacted }) =>
    [...ledgers, compacted].flatMap((one) => one?.entries ?? []),
  );
  return new Set(
    entries.flatMap(({ chunk, payloads }) => (chunk === undefined ? payloads : chunk.id === 0 ? chunk.uuid : [])),
  );
}

export function showMessages(messages: readonly Message[]): string {
  const some = messages.slice(0, 4).map(({ payload }) => payload);
  return messages.length > some.length ? `${some.join(' ')} and ${messages.length - some.length} more` : some.join(' ');
}
