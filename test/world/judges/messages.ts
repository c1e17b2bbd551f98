/** The judge of messages: each cluster has a message at most once, in its own topic, with its schema, and in the order of its key. */
import { PRODUCER_NAME } from '../actors/producer.js';
import { schemaOf } from '../broker/schemas.js';
import type { World } from '../world.js';
import { missingOf, mustBeHealed, showMessages } from './copies.js';
import { type Direction, isAt, type Message, showDirection } from './record.js';
import type { Violation } from './violation.js';

export function* judgeMessages(world: World): Iterable<Violation> {
  for (const { name, disk } of world.brokers) {
    /** When the latest copy of each message was stored. */
    const seen = new Map<string, number>();
    const latest = new Map<string, Message>();
    for (const { topic, entry, atMs } of disk.history) {
      for (const payload of entry.payloads) {
        const message = world.record.messages.get(payload);
        if (message?.topic !== topic || message.origin !== (entry.origin?.replace(`:${topic}`, '') ?? name)) {
          yield { rule: 'messages: unknown', text: `${topic} on ${name} has ${payload} from ${entry.origin}` };
          continue;
        }
        const schema =
          entry.schemaVersion === undefined ? undefined : schemaOf(disk, topic, entry.schemaVersion)?.definition;
        if (schema !== message.schema) {
          yield { rule: 'messages: schema', text: `${payload} has ${message.schema}, but on ${name} it has ${schema}` };
        }
        // After a load, the broker would drop the local producer's messages up to the sequence id of this copy.
        if (world.mix.policies.deduplication && entry.origin !== undefined && entry.producerName === PRODUCER_NAME) {
          yield {
            rule: 'messages: producer name',
            text: `the copy of ${payload} on ${name} has the local producer's name`,
          };
        }
        const line = `${topic} ${message.origin} ${message.key}`;
        const before = latest.get(line);
        const seenAtMs = seen.get(payload);
        seen.set(payload, atMs);
        if (seenAtMs !== undefined) {
          const wasDeleted = message.deletions.some(
            (one) => one.cluster === name && one.atMs >= seenAtMs && one.atMs < atMs,
          );
          const rule = wasDeleted ? 'messages: duplicate of a deleted copy' : 'messages: duplicate';
          const direction = { topic, from: message.origin, to: name };
          const isExcused =
            wasDeleted && (mayBeSentAgain(world, direction) || hasPinGivenWay(world, name, seenAtMs, atMs));
          if (!isExcused && !world.record.duplicates.has(`${name} ${topic} ${payload} ${atMs}`)) {
            yield { rule, text: `${topic} on ${name} has ${payload} twice` };
          }
          world.record.duplicates.set(`${name} ${topic} ${payload} ${atMs}`, direction);
          continue;
        }
        const isLate = before !== undefined && before.number > message.number;
        if (isLate && isTakenUpAgain(world, message, name)) continue;
        if (isLate && atMs < world.record.repairsFromMs) {
          yield { rule: 'messages: order', text: `${topic} on ${name} has ${payload} after ${before.payload}` };
        }
        latest.set(line, message);
      }
    }
  }
  for (const direction of world.directions) {
    yield* givenUpCopies(world, direction);
    if (world.record.effectsOf(direction).length > 0 && !mustBeHealed(world, direction)) continue;
    const lost = missingOf(world, direction).filter(({ isRetained }) => !isRetained);
    if (lost.length === 0) continue;
    const text = `${showDirection(direction)}: the source has deleted ${showMessages(lost)} without a cause`;
    yield { rule: 'messages: lost', text };
  }
}

/** A reset to the end gives up the earlier messages. The manual: it cannot halt a process that does not answer. */
function* givenUpCopies(world: World, direction: Direction): Iterable<Violation> {
  const { resets, counts, repairsFromMs } = world.record;
  const [reset, another] = resets.filter((one) => isAt(one, direction));
  if (reset?.startAt !== 'latest' || reset.hasFailed || another !== undefined) return;
  if (counts.has('suspendProcess') || counts.has('blockRoute')) return;
  const storedOn = (cluster: string, fromMs: number, untilMs: number) =>
    world
      .broker(cluster)
      .disk.history.filter(({ topic, atMs }) => topic === direction.topic && atMs > fromMs && atMs < untilMs);
  const originals = storedOn(direction.from, 0, reset.fromMs).filter(({ entry }) => entry.origin === undefined);
  const givenUp = new Set(originals.flatMap(({ entry }) => entry.payloads));
  const copies = storedOn(direction.to, reset.untilMs, repairsFromMs).flatMap(({ entry }) => entry.payloads);
  const late = copies.find((payload) => givenUp.has(payload));
  if (late !== undefined)
    yield { rule: 'messages: given up', text: `${showDirection(direction)}: ${late} is sent after a reset to the end` };
}

/** The manual: a deleted copy can come again after a reset. */
function mayBeSentAgain({ record }: World, direction: Direction): boolean {
  return record.resets.some((one) => isAt(one, direction));
}

/** The manual: a process that a full quota refuses lets the pin pass its last copies, and knows them only until it ends. */
function hasPinGivenWay({ record, programs }: World, to: string, firstAtMs: number, secondAtMs: number): boolean {
  const refusal = record.quotaRefusals.find(({ cluster, atMs }) => cluster === to && atMs > firstAtMs);
  const isBetween = (atMs: number) => refusal !== undefined && atMs > refusal.atMs && atMs < secondAtMs;
  return programs.some(({ endedAtMs }) => endedAtMs.some(isBetween));
}

/** The manual: a reset can send the messages that an earlier reset to the end has given up. */
function isTakenUpAgain({ record }: World, { topic, origin: from, publishedAtMs }: Message, to: string): boolean {
  const earlier = record.resets.filter((one) => isAt(one, { topic, from, to })).slice(0, -1);
  return earlier.some(({ startAt, untilMs }) => startAt === 'latest' && publishedAtMs <= untilMs);
}
