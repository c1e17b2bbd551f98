/** Today's forwarding of logs and topics with the windows of each release, and the code of the last one. */
import { readFileSync } from 'node:fs';
import * as today from 'isthmus/forwarding';
import { testForwarding } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { LAST_RELEASE, RELEASES } from '../../scripts/releases.js';
import { forwardingOf } from './released-forwarding.js';
import { copyLog, FIRST, type Layout } from './sample-log.js';
import { copyShards } from './sample-shards.js';

interface StoredLog {
  readonly name: string;
  readonly layout: Layout;
  readonly windows: readonly today.SourceWindow[];
}

interface StoredTopic {
  readonly name: string;
  /** The shard of which only one segment has got the last read. */
  readonly unfinished: 'parent' | 'child';
  readonly layout: Layout;
  readonly windows: readonly Record<string, today.SourceWindow>[];
  readonly stored: readonly number[];
}

const byKey = (records: readonly number[]) => [0, 1].map((key) => records.filter((index) => index % 2 === key));
const firstRecords = (count: number) => byKey([...Array(count).keys()]);

/** The releases that have `forwardLog`, and those that also have `forwardTopic`. */
const [WITH_LOGS, WITH_TOPICS] = [RELEASES.slice(7), RELEASES.slice(8)];
const old = await forwardingOf(LAST_RELEASE);
const withoutFingerprints = await forwardingOf('159466fc');

describe('the last release keeps the laws of today', () => testForwarding(old, (title, law) => it(title, law)));

describe('release 0.12.0', () =>
  testForwarding(withoutFingerprints, (title, law) => {
    if (!title.includes('the result conflict')) return;
    it('confirms other records under the last position, and the laws find that', () =>
      expect(async () => law()).rejects.toThrow('a batch with dropped records gets a wrong result'));
  }));

describe.each(WITH_LOGS)('the windows of release %s', (release) => {
  const sample = (file: string) => JSON.parse(readFileSync(`test/fixtures/releases/${release}/${file}`, 'utf8'));
  const logs: StoredLog[] = sample('spans.json');
  const topics: StoredTopic[] = WITH_TOPICS.includes(release) ? sample('shards.json') : [];
  const mixes = [
    { sender: today, receiver: today },
    { sender: today, receiver: old },
    { sender: old, receiver: today },
  ];
  const rolledBack = { sender: old, receiver: old };

  it.each(logs)('a read that is stored in part is completed in $name, by any mix of versions', async (store) => {
    for (const cursor of [FIRST + 1n, -1, { startAfter: -1 }]) {
      for (const mix of mixes) {
        const copy = { ...store, windows: [...store.windows], cursor };
        expect(await copyLog({ ...copy, ...mix, count: 6 })).toEqual({ type: 'ended', stored: [3, 4, 5] });
        expect(await copyLog({ ...copy, ...rolledBack, count: 8 })).toEqual({ type: 'ended', stored: [6, 7] });
      }
    }
  });

  it('a merge of its windows keeps what each parent has stored', async () => {
    const range = { start: 0, end: 0xffff };
    const windows = today.inheritWindows(logs[0]?.windows ?? [], range);
    const copy = { sender: today, receiver: today, layout: [{ segmentId: 0, range }], windows, cursor: -1, count: 6 };
    expect(await copyLog(copy)).toEqual({ type: 'ended', stored: [3, 4, 5] });
  });

  it.each(topics)(
    'a $unfinished that is stored in part is completed in $name, by any mix of versions',
    async (store) => {
      for (const mix of mixes) {
        const copy = structuredClone(store);
        const upgrade = await copyShards({ ...copy, ...mix, count: 10 });
        expect(byKey([...store.stored, ...upgrade.stored])).toEqual(firstRecords(10));
        const rollback = await copyShards({ ...copy, ...rolledBack, count: 12 });
        expect(byKey(rollback.stored)).toEqual([[10], [11]]);
        expect([...upgrade.reports, ...rollback.reports]).toEqual([]);
      }
    },
  );

  it.each(topics)(
    'in $name with an unfinished $unfinished, a child goes on only if its parent has ended',
    async (store) => {
      for (const mix of mixes) {
        const { stored } = await copyShards({ ...structuredClone(store), ...mix, count: 10, onlyChild: true });
        // The odd records belong to the segment that has missed the last read.
        expect(byKey(stored)[1]).toEqual(store.unfinished === 'parent' ? [] : [7, 9]);
      }
    },
  );
});
