/** The judge of messages: each cluster has a message at most once, in its own topic, and in the order of its key. */
import type { World } from '../world.js';
import { missingOf, showMessages } from './copies.js';
import { type Message, showDirection } from './record.js';
import type { Violation } from './violation.js';

export function* judgeMessages(world: World): Iterable<Violation> {
  for (const { name, disk } of world.brokers) {
    const seen = new Set<string>();
    const latest = new Map<string, Message>();
    for (const { topic, entry } of disk.history) {
      for (const payload of entry.payloads) {
        const message = world.record.messages.get(payload);
        if (message?.topic !== topic || message.origin !== (entry.origin?.replace(`:${topic}`, '') ?? name)) {
          yield { rule: 'messages: unknown', text: `${topic} on ${name} has ${payload} from ${entry.origin}` };
          continue;
        }
        const line = `${topic} ${message.origin} ${message.key}`;
        const before = latest.get(line);
        if (seen.has(payload)) yield { rule: 'messages: duplicate', text: `${topic} on ${name} has ${payload} twice` };
        else if (before !== undefined && before.number > message.number) {
          yield { rule: 'messages: order', text: `${topic} on ${name} has ${payload} after ${before.payload}` };
        }
        seen.add(payload);
        latest.set(line, message);
      }
    }
  }
  for (const direction of world.directions) {
    if (world.record.causesOf(direction).length > 0) continue;
    const lost = missingOf(world, direction).filter(({ isRetained }) => !isRetained);
    if (lost.length === 0) continue;
    const text = `${showDirection(direction)}: the source has deleted ${showMessages(lost)} without a cause`;
    yield { rule: 'messages: lost', text };
  }
}
