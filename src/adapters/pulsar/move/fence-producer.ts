/**
 * Locks all other producers out of one partition or segment. A broker removes the producers that it has fenced a moment later, and
 * then forgets that the new one is exclusive (seen on 4.0.8). So the fence is tried with an ordinary producer for some seconds,
 * and is opened again at once if that one gets in.
 */
import { deferred, randomId, sleepOrAbort, systemClock, withSignals } from '../../../platform/index.js';
import {
  type Producer,
  type ProducerOptions,
  type PulsarClient,
  type Refusal,
  reasonOf,
  SERVER_ERROR,
} from '../protocol/index.js';
import { openLink } from '../remote/index.js';

/**
 * The pauses before each trial, in milliseconds. A broker removes a producer when its last send is stored, or its connection closes.
 * In the second case the client returns after 100 ms and repeats that send, so the first pauses are well below that.
 */
const TRIALS_MS = [10, 20, 30, 40, 50, 250, 600, 1_500, 3_000];

export function fenceNamePrefix(subscriptionPrefix: string): string {
  return `${subscriptionPrefix}.fence.`;
}

export interface FencePlace {
  readonly client: PulsarClient;
  readonly topic: string;
  readonly subscriptionPrefix: string;
}

/**
 * Holds a fence until the broker closes it or the signal aborts, and then closes it. Rejects if it cannot be opened. A terminated topic
 * counts as fenced. `onHeld` gets the name of the producer when it has passed the trials.
 */
export function holdFence(place: FencePlace, given: AbortSignal, onHeld: (name: string) => void): Promise<void> {
  const closed = new AbortController();
  return withSignals([given, closed.signal], async (signal) => {
    // A terminated topic remembers a fence that it has refused, and then refuses all producers as busy instead of terminated.
    if (isTerminated(await tryToProduce(place))) return void (await aborted(signal));
    let held: Producer | undefined;
    while (!signal.aborted) {
      const name = `${fenceNamePrefix(place.subscriptionPrefix)}${randomId()}`;
      const fence = await open(place, { name, access: 'exclusiveWithFencing' }, () => closed.abort());
      await held?.close();
      if ('type' in fence) {
        if (isTerminated(fence)) return void (await aborted(signal));
        throw new Error(`${place.topic}: ${reasonOf(fence)}`);
      }
      held = fence;
      if (!(await passesTrials(place, signal))) continue;
      onHeld(name);
      await aborted(signal);
    }
    await held?.close();
  });
}

async function passesTrials(place: FencePlace, signal: AbortSignal): Promise<boolean> {
  for (const pauseMs of TRIALS_MS) {
    await sleepOrAbort(systemClock, pauseMs, signal);
    if (!signal.aborted && (await tryToProduce(place)) === undefined) return false;
  }
  return true;
}

/** Opens an ordinary producer, and closes it again. */
export async function tryToProduce(place: FencePlace): Promise<Refusal | undefined> {
  const trial = await open(place, { name: `${place.subscriptionPrefix}.trial.${randomId()}` }, () => undefined);
  return 'type' in trial ? trial : void (await trial.close());
}

function isTerminated(refusal: Refusal | undefined): boolean {
  return refusal?.type === 'refused' && refusal.code === SERVER_ERROR.topicTerminated;
}

async function open(
  { client, topic }: FencePlace,
  options: Pick<ProducerOptions, 'name' | 'access'>,
  onClosed: () => void,
): Promise<Producer | Refusal> {
  const events = { onReceipt: () => undefined, onSendError: () => undefined, onClosed };
  const opened = await openLink(client, { topic, ...options, connection: 'control' }, events);
  return opened.type === 'opened' ? opened.producer : opened;
}

function aborted(signal: AbortSignal): Promise<unknown> {
  const { promise, resolve } = deferred<unknown>();
  if (signal.aborted) resolve(undefined);
  else signal.addEventListener('abort', resolve, { once: true });
  return promise;
}
