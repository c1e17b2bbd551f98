/** Runs the broker for one topic in virtual time. */
import { expect, onTestFinished } from 'vitest';
import { Time } from '../../../replication/send-queue/loop/stage.js';
import { consume } from './clients.js';
import type { Host } from './host.js';
import type { Topic } from './topic.js';

/** Each error fails the test, unless its code is among `allowed`. */
export function virtualHost(...allowed: string[]) {
  const time = new Time();
  const stop = new AbortController();
  const reports: { code?: string }[] = [];
  onTestFinished(() => {
    stop.abort();
    expect(reports.filter(({ code = '' }) => !allowed.includes(code))).toEqual([]);
  });
  const onError = (error: unknown) => reports.push(Object(error));
  const host: Host = { wait: time.wait, onError, signal: stop.signal, maxReplicaLagMs: 0 };
  return { host, time, reports, stop: () => stop.abort() };
}

/** The unacknowledged values, of one key or of all, in the order of their delivery. */
export async function valuesOf(topic: Topic, key?: string): Promise<string[]> {
  const messages = (await consume(topic)).flatMap((delivery) => delivery.messages);
  return messages.filter((message) => key === undefined || message.key === key).map(({ value }) => value);
}
