import { createLayout } from 'isthmus';
import { shapeOf } from 'isthmus/core';
import { expect, it } from 'vitest';
import { DEFAULT_CAPS } from '../../../../src/replication/convergence/index.js';
import type { PeerChannel } from '../../../../src/supervisor/ports/index.js';
import { collectExchanges, wakingTogether } from '../../../../src/supervisor/runtime/supervisor/repeated-exchanges.js';
import { Process, type ProcessHost } from '../../../../src/testing/simulator/process.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';

const shape = shapeOf(createLayout({ nowMs: 1 }));

it('400 unchanged layouts share one request, while changed and refused ones go at once, in small requests', async () => {
  const timeline = new Timeline(true);
  const { clock } = new Process({ clock: timeline.clock, nowMs: () => timeline.clock.nowMs } as ProcessHost, 1);
  const sizes: number[] = [];
  let isDown = false;
  const exchange: PeerChannel['exchange'] = async (_, requests) => {
    sizes.push(requests.length);
    return isDown ? { type: 'failed', reason: 'down' } : { type: 'answered', results: requests };
  };
  const channel = collectExchanges({ exchange }, clock);
  /** Returns the sizes of the requests of the first second, and those of the later ones. */
  const round = async (epoch: number) => {
    const revision = clock.now();
    const state = { cluster: 'a', epoch, revision, shape, caps: DEFAULT_CAPS, protocolVersion: 1, sentAtMs: revision };
    for (let i = 0; i < 400; i++) void channel.exchange('b', [{ topic: `t${i}`, state }], new AbortController().signal);
    await timeline.advance(1_000);
    const early = sizes.splice(0);
    await timeline.advance(5_000);
    return [early, sizes.splice(0)];
  };
  const atOnce = [Array(40).fill(10), []];
  expect([await round(0), await round(0), await round(1)]).toEqual([atOnce, [[], [400]], atOnce]);
  isDown = true;
  expect([await round(1), await round(1)]).toEqual([[[], [400]], atOnce]);
});

it('long waits that begin at different times end together, and short ones stay exact', async () => {
  const ends: number[] = [];
  for (const [nowMs, ms] of [
    [1_234, 60_000],
    [8_765, 60_000],
    [1_234, 30_000],
  ] as const) {
    const sleep = async (waitMs: number) => void ends.push(nowMs + waitMs);
    await wakingTogether({ now: () => nowMs, sleep }).sleep(ms, new AbortController().signal);
  }
  expect(ends).toEqual([70_000, 70_000, 31_234]);
});
