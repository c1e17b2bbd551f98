import { createExchangeHandler, createLayout, writeEntry } from 'isthmus';
import { createHttpExchangeHandler, createHttpRemoteTopic } from 'isthmus/adapters/http';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { afterEach, expect, it, vi } from 'vitest';

afterEach(() => void vi.useRealTimers());

/** Sends entries of the given sizes over a link of this speed, on a fake clock. Returns the results and the largest request. */
async function sendOver(bytesPerSecond: number, sizes: readonly number[]) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const topic = new MemoryTopic({ cluster: 'west', layout: createLayout({ nowMs: 0 }) });
  const handler = createExchangeHandler(() => undefined);
  const answer = createHttpExchangeHandler({
    cluster: 'west',
    credentials: { east: 't' },
    handler,
    copies: () => topic.copyStore(),
  });
  let largest = 0;
  let isOpen = false;
  const fetch: typeof globalThis.fetch = async (url, call) => {
    const length = call?.body instanceof Uint8Array ? call.body.length : 0;
    largest = Math.max(largest, length);
    // The request takes its time on the link, and the timers of the sender run meanwhile.
    await new Promise(setImmediate);
    if (isOpen) vi.advanceTimersByTime((length / bytesPerSecond) * 1000);
    call?.signal?.throwIfAborted();
    return answer(new Request(url, call));
  };
  const remote = createHttpRemoteTopic({
    cluster: 'west',
    topic: 'orders',
    peer: { url: 'http://west', token: 't' },
    fetch,
  });
  const results: string[] = [];
  const opened = await remote.open({ segmentId: 0, createdAtMs: 0 }, 0, (result) => {
    results.push('reason' in result ? result.reason : result.type);
  });
  isOpen = true;
  for (const [i, size] of sizes.entries()) {
    const buffers = writeEntry([{ payload: new Uint8Array(size) }], { producerName: 'p', publishTimeMs: 0 });
    if (opened.type === 'opened')
      opened.producer.send({ position: { ledgerId: 0n, entryId: BigInt(i) }, previous: undefined, buffers });
  }
  while (results.length < sizes.length) await new Promise(setImmediate);
  return { results: [...new Set(results)], largest };
}

const BACKLOG = Array<number>(100).fill(50_000);

it('on a link of 1 Mbit/s, a backlog arrives in requests that take about three seconds', async () => {
  const { results, largest } = await sendOver(125_000, BACKLOG);
  expect([results, Math.round(largest / 125_000)]).toEqual([['stored'], 3]);
});

it('on a fast link, requests grow to 4 MiB', async () => {
  expect(Math.round((await sendOver(1e8, BACKLOG)).largest / 2 ** 20)).toBe(4);
});

it.each([
  [125_000, 'stored'],
  [10_000, 'no answer within 254 s'],
])('an entry of 4 MB on a link of %i bytes per second gets the result: %s', async (speed, result) => {
  expect((await sendOver(speed, [4_000_000])).results).toEqual([result]);
});
