/** The judge of commands: `check` changes nothing, and a paused direction sends nothing. */
import type { Step } from '../broker/broker.js';
import { NAMESPACE } from '../plan/mix.js';
import type { World } from '../world.js';
import { showDirection } from './record.js';
import type { Violation } from './violation.js';

/** A process that is cut off from a cluster loses its segments within this time, and then learns of a pause. */
const NOTICE_MS = 70_000;

export function* judgeStep(cluster: string, { step, topic, process }: Step): Iterable<Violation> {
  if (!process?.name.startsWith('check')) return;
  if (step === 'rest' || (step === 'send' && topic?.includes(`//${NAMESPACE}/`))) {
    yield { rule: 'commands: check changes', text: `${process.name} changes ${topic ?? 'something'} on ${cluster}` };
  }
}

export function* judgePauses(world: World): Iterable<Violation> {
  const { record } = world;
  for (const pause of record.pauses) {
    // A restore can undo the pause, which its destination stores.
    if (record.causesOf(pause).some(({ kind }) => kind === 'restore')) continue;
    for (const { topic, entry, atMs } of world.broker(pause.to).disk.history) {
      const isCopy = topic === pause.topic && entry.origin?.replace(`:${topic}`, '') === pause.from;
      if (!isCopy || entry.publishedAtMs < pause.fromMs + NOTICE_MS || atMs >= pause.untilMs) continue;
      yield { rule: 'commands: pause', text: `${showDirection(pause)} copies ${entry.payloads[0]} during its pause` };
    }
  }
}
