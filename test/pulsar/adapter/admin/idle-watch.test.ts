import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { IdleWatch, type TopicActivity } from '../../../../src/pulsar/adapter/admin/idle-watch.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const IDLE: TopicActivity = { messages: 7, caughtUp: ['pin'] };

/** Runs a loop for each topic, which polls once a minute unless the watch holds it. */
function watching(topics: number, reported: number) {
  const report = new Map(Array.from({ length: reported }, (_, i) => [`t${i}`, IDLE]));
  let seen = { reports: 0, polled: new Set<string>() };
  const watch = new IdleWatch(async () => {
    seen.reports++;
    return new Map(report);
  });
  const follow = async (topic: string) => {
    for (let counts = ''; ; await new Promise((resolve) => setTimeout(resolve, 60_000))) {
      counts = await watch.whileIdle([topic], 'pin', counts, new AbortController().signal);
      seen.polled.add(topic);
    }
  };
  for (let i = 0; i < topics; i++) void follow(`t${i}`);
  const pass = async (minutes: number) => {
    seen = { reports: 0, polled: new Set() };
    await vi.advanceTimersByTimeAsync(minutes * 60_000);
    return { reports: seen.reports, polled: [...seen.polled] };
  };
  return { report, pass };
}

it('idle topics share one timer and one report per minute', async () => {
  const { pass } = watching(100, 100);
  await pass(3);
  expect(await pass(10)).toEqual({ reports: 10, polled: [] });
  expect(vi.getTimerCount()).toBe(1);
});

it('a topic is polled if it has a backlog, has new messages, or is missing in the report', async () => {
  const { report, pass } = watching(30, 30);
  await pass(3);
  report.set('t1', { ...IDLE, caughtUp: ['other'] });
  report.set('t2', { ...IDLE, messages: 8 });
  report.delete('t3');
  expect((await pass(1)).polled).toEqual(['t1', 't2', 't3']);
  expect((await pass(2)).polled).toEqual(['t1', 't3']);
});

it('after one failed report, the next one is requested a minute later, and the polls end', async () => {
  const { report, pass } = watching(30, 30);
  await pass(3);
  const complete = new Map(report);
  report.clear();
  expect((await pass(1)).polled).toHaveLength(30);
  for (const [topic, activity] of complete) report.set(topic, activity);
  await pass(2);
  expect(await pass(10)).toEqual({ reports: 10, polled: [] });
});

it('a report does not resume the call of a topic that is still idle, and an abort ends the call', async () => {
  const topics = Array.from({ length: 20 }, (_, i) => `t${i}`);
  const watch = new IdleWatch(async () => new Map(topics.map((topic) => [topic, IDLE])));
  const stopping = new AbortController();
  await watch.whileIdle(topics, 'pin', '', stopping.signal);
  await vi.advanceTimersByTimeAsync(60_000);
  const counts = await watch.whileIdle(topics, 'pin', '', stopping.signal);
  const listen = vi.spyOn(stopping.signal, 'addEventListener');
  const waiting = watch.whileIdle(topics, 'pin', counts, stopping.signal);
  await vi.advanceTimersByTimeAsync(10 * 60_000);
  expect(listen).toHaveBeenCalledTimes(1);
  stopping.abort(new Error('stopped'));
  await expect(waiting).rejects.toThrow('stopped');
  await vi.advanceTimersByTimeAsync(2 * 60_000);
  expect(vi.getTimerCount()).toBe(0);
});

it.each([
  ['few topics are idle', 19, 19, 0],
  ['the brokers refuse the report', 20, 0, 1],
  ['the report is mostly about other topics', 20, 1_000, 1],
])('if %s, all topics are polled, and reports are rare', async (_, topics, reported, reports) => {
  const { pass } = watching(topics, reported);
  await pass(3);
  expect(await pass(15)).toMatchObject({ reports, polled: { length: topics } });
});
