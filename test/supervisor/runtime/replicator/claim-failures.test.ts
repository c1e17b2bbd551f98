/** The status after a call has failed, while another process has the segment. */
import { createLayout, createReplicator } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { splitSegment } from 'isthmus/core';
import { expect, it } from 'vitest';
import { orAborted } from '../../../../src/platform/index.js';
import type { Clock, SegmentClaim } from '../../../../src/supervisor/ports/index.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { sleepOn } from '../../../support/timeline-sleep.js';

const taken = () => Promise.withResolvers<SegmentClaim>().promise;

type Claim = (segmentId: number) => Promise<SegmentClaim>;

function clusters() {
  const timeline = new Timeline(true);
  const wait = (ms: number) => sleepOn(timeline, ms);
  const clock: Clock = { now: () => timeline.clock.nowMs, sleep: (ms, signal) => sleepOn(timeline, ms, signal) };
  const layout = createLayout({ segments: 1, buckets: 1, nowMs: 1 });
  const a = new MemoryTopic({ cluster: 'a', layout });
  const b = new MemoryTopic({ cluster: 'b', layout });
  /** Starts a process. The result lets some seconds pass, and returns the failure that it shows then. */
  const start = (claim: Claim) => {
    const source = { ...a.source('b'), claim: (id: number, signal: AbortSignal) => orAborted(claim(id), signal) };
    const replicator = createReplicator(
      { source, remote: b.remote('a'), cursors: a.cursors('b'), clock },
      { codecs: {} },
    );
    replicator.start();
    return async (seconds: number) => {
      await timeline.advance(seconds * 1_000);
      return replicator.status().failure;
    };
  };
  return { a, wait, start };
}

it('the failure of a claim is over when the next call waits', async () => {
  let calls = 0;
  const failureAfter = clusters().start(() => (++calls === 1 ? Promise.reject(new Error('busy')) : taken()));
  expect([await failureAfter(5), await failureAfter(10)]).toEqual(['the claims: busy', undefined]);
});

it.each([0, 30_000])('the failure of a claim stays if each call fails after %i ms', async (ms) => {
  const { wait, start } = clusters();
  const failureAfter = start(() => wait(ms).then(() => Promise.reject(new Error('down'))));
  await failureAfter(100);
  for (let look = 0; look < 20; look++) expect(await failureAfter(5)).toBe('the claims: down');
});

it('the failure of a claim ends when another process has drained the segment', async () => {
  const { a, start } = clusters();
  const failureAfter = start((segmentId) => (segmentId === 0 ? Promise.reject(new Error('busy')) : taken()));
  start(async () => ({ ending: Promise.withResolvers<'lost'>().promise, release: async () => undefined }));
  expect(await failureAfter(5)).toBe('the claims: busy');
  a.change((layout) => splitSegment(layout, 0, { nowMs: 2 }));
  expect(await failureAfter(60)).toBeUndefined();
});
