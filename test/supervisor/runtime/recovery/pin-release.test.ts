/** A process releases an unused pin, while another one may be about to send. */
import { createLayout } from 'isthmus';
import { expect, it } from 'vitest';
import { keepPin } from '../../../../src/supervisor/runtime/recovery/pins.js';
import { Pacing } from '../../../../src/supervisor/runtime/replicator/pacing.js';
import { HandClock } from '../../../support/hand-clock.js';

const DELAY_MS = 5_000;

/** Runs the keeper of a process that has the source segments `own`, of two. No cursor needs the pin at first. */
function keeperOf(own: readonly number[]) {
  const clock = new HandClock();
  const layout = createLayout({ segments: 2, buckets: 1, nowMs: 1 });
  const quiet = {
    session: 1,
    createdAtMs: 1,
    drained: false,
    skipped: [],
    checkpoints: new Map(),
    readBack: 'nothing',
  };
  const records = new Map([0, 1].map((id) => [id, quiet]));
  const calls: string[] = [];
  const pin = {
    offer: async () => void calls.push('offer'),
    release: async (isUnused: () => Promise<boolean>) => (await isUnused()) && calls.push('delete') > 0,
  };
  const stopping = new AbortController();
  // The remote never answers when an update of the pin asks for its ends.
  const searches = { followEnds: () => new Promise(() => undefined) };
  void keepPin(pin as never, DELAY_MS, {
    ...{ clock, records, signal: stopping.signal, pacing: new Pacing(clock, () => false) },
    ...{ cursors: { load: async () => records }, sourceLayout: () => layout, isMove: false, onUpdate: () => undefined },
    drivers: new Map(own.map((id) => [id, { isDrained: false, searches }])),
  } as never).catch((error: unknown) => expect(error).toBe(stopping.signal.reason));
  const wait = async () => {
    clock.advance(DELAY_MS);
    await new Promise(setImmediate);
    return calls.splice(0);
  };
  const stop = async () => {
    for (const id of own) records.set(id, quiet);
    stopping.abort();
    await new Promise(setImmediate);
  };
  return { wait, use: (id: number) => records.set(id, { ...quiet, readBack: 'checkpoints' }), stop };
}

it('a process that has all segments deletes the pin at once', async () => {
  expect(await keeperOf([0, 1]).wait()).toEqual(['delete']);
});

it('a process that shares the topic disconnects first, and deletes the pin later', async () => {
  const { wait } = keeperOf([0]);
  expect([await wait(), await wait()]).toEqual([['offer'], ['delete']]);
});

it('the pin stays if the other process stores a checkpoint in between', async () => {
  const { wait, use } = keeperOf([0]);
  expect(await wait()).toEqual(['offer']);
  use(1);
  expect(await wait()).toEqual([]);
});

it('a stop deletes the pin, although an update of the pin has no answer', async () => {
  const { wait, use, stop } = keeperOf([0, 1]);
  use(0);
  expect(await wait()).toEqual([]);
  await stop();
  expect(await wait()).toContain('delete');
});
