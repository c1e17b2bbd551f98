/** What the changelog says about a rollback of forwarding: each release gets the windows that the next release has stored. */
import { readFileSync } from 'node:fs';
import type { SourceWindow } from 'isthmus/forwarding';
import { expect, it } from 'vitest';
import type { Release } from '../../scripts/releases.js';
import { forwardingOf } from './released-forwarding.js';
import { copyLog, type Layout } from './sample-log.js';
import { copyShards } from './sample-shards.js';

interface StoredLog {
  readonly layout: Layout;
  readonly windows: SourceWindow[];
}

interface StoredTopic {
  readonly layout: Layout;
  readonly windows: readonly Record<string, SourceWindow>[];
  readonly stored: readonly number[];
}

function samplesOf<Sample>(release: Release, file: string): Sample[] {
  return JSON.parse(readFileSync(`test/fixtures/releases/${release}/${file}`, 'utf8'));
}

it.each([
  ['0.7.0', '0.8.0', 'e47c31fa', 'c2004bd6'],
  ['0.8.0', '0.9.0', 'c2004bd6', 'e716e5da'],
] as const)('%s completes a log that %s has stored in part', async (_, __, earlier, later) => {
  const old = await forwardingOf(earlier);
  expect.hasAssertions();
  for (const log of samplesOf<StoredLog>(later, 'spans.json')) {
    const copy = { ...log, sender: old, receiver: old, cursor: -1, count: 6 };
    expect(await copyLog(copy)).toEqual({ type: 'ended', stored: [3, 4, 5] });
  }
});

it('0.8.0 completes a topic that 0.9.0 has stored in part', async () => {
  const old = await forwardingOf('c2004bd6');
  expect.hasAssertions();
  for (const topic of samplesOf<StoredTopic>('e716e5da', 'shards.json')) {
    const { stored, reports } = await copyShards({ ...topic, sender: old, receiver: old, count: 10 });
    expect([...topic.stored, ...stored].sort()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    expect(reports).toEqual([]);
  }
});

it('0.7.0 cannot split a segment with a window of 0.8.0 whose floors begin with 3', async () => {
  const old = await forwardingOf('e47c31fa');
  const [ranges] = samplesOf<StoredTopic>('c2004bd6', 'shards.json');
  const windows = ranges?.windows.flatMap((bySource) => Object.values(bySource)) ?? [];
  const ended = windows.filter(({ floors }) => floors.startsWith('[3,'));
  const others = windows.filter((window) => !ended.includes(window));
  const range = { start: 0, end: 0xffff };
  expect(() => old.inheritWindows(ended, range)).toThrow(/version|format/);
  expect(old.inheritWindows(others, range)).not.toEqual([]);
});
