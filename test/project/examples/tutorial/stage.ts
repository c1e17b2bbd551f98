/** Runs the tutorial's broker in virtual time. */
import { expect, onTestFinished, vi } from 'vitest';
import { consume } from '../../../../examples/tutorial/clients.js';
import type { Host } from '../../../../examples/tutorial/host.js';
import type { Topic } from '../../../../examples/tutorial/topic.js';
import { Time } from '../../../modules/send-queue/loop/stage.js';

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

/** Lets the clock of the brokers follow the virtual time. A test can change `offsetMs`. */
export function followTime(time: Time, offsetMs = 1_800_000_000_000): { offsetMs: number } {
  const clock = { offsetMs };
  const now = vi.spyOn(Date, 'now').mockImplementation(() => Math.floor(time.nowMs) + clock.offsetMs);
  onTestFinished(() => now.mockRestore());
  return clock;
}

/** Replaces the rows of a store in memory. */
export function restore(rows: Map<string, string>, backup: ReadonlyMap<string, string>): void {
  rows.clear();
  for (const [key, text] of backup) rows.set(key, text);
}

/** The unacknowledged values, of one key or of all, in the order of their delivery. */
export async function valuesOf(topic: Topic, key?: string): Promise<string[]> {
  const messages = (await consume(topic)).flatMap((delivery) => delivery.messages);
  return messages.filter((message) => key === undefined || message.key === key).map(({ value }) => value);
}
