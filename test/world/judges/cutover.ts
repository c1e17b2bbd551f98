/** The judge of a cut-over or an undo that has reported success. */
import { partsIn } from '../actors/parts.js';
import { mayUse } from '../broker/access.js';
import type { Broker } from '../broker/broker.js';
import { uses } from '../plan/features.js';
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
  if (uses(mix, 'copyAttributes') && uses(mix, 'attributes')) yield* lackingAttributes(world, topic);
  if (mix.consumer === undefined || !destination.isUp) return;
  const open = new Set(unacknowledged(destination, topic));
  const copies = destination.disk.history.flatMap((written) => (written.topic === topic ? written.entry.payloads : []));
  const missed = copies.filter((payload) => !open.has(payload) && !record.processed.has(payload));
  if (missed.length === 0) return;
  yield { rule: 'consumers: unprocessed', text: `after the cut-over, ${topic} does not deliver ${missed.join(' ')}` };
}

/** An undo that is not forced leaves no message of an application behind. */
export function* judgeUndo(world: World, topic: string): Iterable<Violation> {
  const own = world.broker('b').disk.history.find((one) => one.topic === topic && one.entry.origin === undefined);
  if (own) yield { rule: 'commands: undo', text: `${topic} is undone, although only b has ${own.entry.payloads[0]}` };
}

/** A classic destination gets the rights of the applications, and the properties of a classic source. */
function* lackingAttributes(world: World, topic: string): Iterable<Violation> {
  const { move } = world.mix;
  if (move?.partitions === undefined || !('partitions' in move.destination)) return;
  const broker = world.broker('b');
  const has = {
    'the right to consume': mayUse(broker, 'billing', topic, 'consume'),
    'the right to produce': mayUse(broker, 'shop', topic, 'produce'),
    'its properties': broker.disk.properties.get(topic)?.kind === 'orders',
  };
  for (const [what, isThere] of Object.entries(has)) {
    if (!isThere) yield { rule: 'commands: attributes', text: `${topic} is cut over without ${what}` };
  }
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
