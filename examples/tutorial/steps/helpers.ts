/** What the steps need to tell their story. The broker uses none of this. */
import { setTimeout as wait } from 'node:timers/promises';
import { formatShape, shapeOf } from 'isthmus/join-lattice';
import type { TopicReplication } from 'isthmus/send-queue';
import { consume } from '../clients.js';
import type { Host } from '../host.js';
import type { Message } from '../message.js';
import type { Topic } from '../topic.js';

const PATIENCE_MS = 60_000;

/** One message for each key, all with the same value. */
export function messagesFor(keys: readonly string[], value: string): Message[] {
  return keys.map((key) => ({ key, value }));
}

/** A host whose steps need not wait for a minute before they prune. */
export function newHost(onError: Host['onError'] = console.error): { host: Host; stop: () => void } {
  const controller = new AbortController();
  const host = { wait, onError, signal: controller.signal, maxReplicaLagMs: 0 };
  return { host, stop: () => controller.abort() };
}

export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const deadlineMs = Date.now() + PATIENCE_MS;
  while (!(await condition())) {
    if (Date.now() > deadlineMs) throw new Error(`this condition is still false after ${PATIENCE_MS} ms: ${condition}`);
    await wait(20);
  }
}

/** Waits until the destination has all that the source has now. */
export function untilCaughtUp(replication: TopicReplication): Promise<void> {
  replication.wake();
  return until(() => replication.status().isCaughtUp);
}

export function countsText(replication: TopicReplication): string {
  const { verbatim, rebatched } = replication.status();
  return `${verbatim.copies} verbatim, ${rebatched.copies} parts`;
}

export async function shapeText(topic: Topic): Promise<string> {
  return formatShape(shapeOf(await topic.layout()));
}

/** The unacknowledged messages, sorted by key. The messages of one key stay in the order of their delivery. */
export async function consumedText(topic: Topic): Promise<string> {
  const messages = (await consume(topic)).flatMap((delivery) => delivery.messages);
  messages.sort((a, b) => a.key.localeCompare(b.key));
  return `the consumer on ${topic.cluster} gets: ${messages.map(({ key, value }) => `${key} ${value}`).join(', ')}`;
}
