/** The judge of a cut-over that has reported success. */
import { partsIn } from '../actors/parts.js';
import type { Broker } from '../broker/broker.js';
import { BILLING } from '../plan/mix.js';
import type { World } from '../world.js';
import { missingOf, showMessages } from './copies.js';
import type { Direction } from './record.js';
import type { Violation } from './violation.js';

/** The destination has each message from before the command, and delivers each one that no consumer has processed. */
export function* judgeCutover(world: World, direction: Direction, startedAtMs: number): Iterable<Violation> {
  const { record, mix } = world;
  const { topic, to } = direction;
  const missing = missingOf(world, direction).filter(({ publishedAtMs }) => publishedAtMs < startedAtMs);
  if (missing.length > 0)
    yield { rule: 'messages: lost', text: `${topic} is cut over without ${showMessages(missing)}` };
  const destination = world.broker(to);
  if (mix.consumer === undefined || !destination.isUp) return;
  const open = new Set(unacknowledged(destination, topic));
  const copies = destination.disk.history.flatMap((written) => (written.topic === topic ? written.entry.payloads : []));
  const missed = copies.filter((payload) => !open.has(payload) && !record.processed.has(payload));
  if (missed.length === 0) return;
  yield { rule: 'consumers: unprocessed', text: `after the cut-over, ${topic} does not deliver ${missed.join(' ')}` };
}

function unacknowledged(broker: Broker, topic: string): string[] {
  return partsIn(broker.disk, topic).flatMap(({ name }) => {
    const part = broker.topic(name);
    const cursor = part?.subscriptions.get(BILLING)?.cursor;
    if (part === undefined || cursor === undefined) return [];
    return part.ledgers.entries.flatMap(({ position, payloads }) => {
      const open = position <= cursor.markDelete ? 0n : (cursor.later.get(position) ?? -1n);
      return payloads.filter((_, i) => (open >> BigInt(i)) & 1n);
    });
  });
}
