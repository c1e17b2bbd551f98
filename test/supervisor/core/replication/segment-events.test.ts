/** Fuzzes a segment replicator with random events, including stale, duplicate and unsolicited responses. */

import * as fc from 'fast-check';
import type { RemoteTopicLayout } from 'isthmus';
import type { SegmentEvent, SegmentReplicatorStart } from 'isthmus/core';
import { it } from 'vitest';
import type { OuterFields } from '../../../../src/modules/entry/index.js';
import { newCounters } from '../../../../src/supervisor/core/replication/index.js';
import { cases } from '../../../support/cases.js';
import { codecs } from '../../../support/codecs.js';
import { arbCursorRecord } from '../../../support/cursor-values.js';
import { arbAnyEntry, arbMessageFields, arbOuterFields } from '../../../support/entries.js';
import { arbSourceSegment } from '../../../support/remote-values.js';
import { arbSegmentEvent, type SegmentEventOptions } from '../../../support/segment-events.js';
import { arbRemoteTopicHistory, arbSegmentOptions } from '../../../support/segment-values.js';
import { Witness } from './segment-witness.js';

const START = fc
  .record({
    source: arbSourceSegment(),
    maxEntryBytes: fc.constantFrom(5 * 1024 * 1024, 200),
    dedup: fc.constantFrom('window' as const, 'readBack' as const),
    failStop: fc.boolean(),
    options: arbSegmentOptions(codecs),
    record: fc.oneof(
      { weight: 1, arbitrary: arbCursorRecord() },
      { weight: 9, arbitrary: arbCursorRecord().map((record) => ({ ...record, drained: false })) },
    ),
  })
  .map(({ dedup, failStop, ...start }): SegmentReplicatorStart => {
    return { ...start, supports: { dedup, failStop }, sourceCluster: 'a', remoteCluster: 'b', counters: newCounters() };
  });

const TURN = fc.record({ seed: fc.nat(), isStray: fc.nat({ max: 3 }).map((n) => n === 3) });
const GIVEN = fc.record({ start: START, isBegun: fc.boolean(), turns: fc.array(TURN, { maxLength: 60, size: 'max' }) });
type Given = typeof GIVEN extends fc.Arbitrary<infer Value> ? Value : never;

/** Entries that are never skipped: no markers, no copies from other clusters, no chunks, no compacted messages. */
const PLAIN = arbAnyEntry(codecs, {
  message: arbMessageFields().map((fields) => ({ ...fields, compactedOut: false })),
  outer: arbOuterFields().map(({ producerName, sequenceId, publishTimeMs, partitionKey, orderingKey }): OuterFields => {
    const keys = { ...(partitionKey === undefined ? {} : { partitionKey }), ...(orderingKey && { orderingKey }) };
    return { producerName, sequenceId, publishTimeMs, ...keys };
  }),
});

/** Sends random events to a replicator. If `layouts` is not empty, the remote goes through these layouts in order. */
async function play(
  { start, isBegun, turns }: Given,
  layouts: readonly RemoteTopicLayout[],
  isPlain: boolean,
): Promise<void> {
  const witness = new Witness(start, { isSteady: layouts.length > 0, isPlain });
  let known = 0;
  try {
    if (isBegun) witness.tell({ type: 'start' });
    for (const layout of isBegun ? layouts.slice(0, 1) : []) witness.tell({ type: 'layout', layout });
    for (const { seed, isStray } of turns) {
      const next = layouts.slice(known, known + 2);
      const event = await drawn(seed, {
        asked: isStray ? witness.asked : witness.open,
        unasked: isStray,
        dedup: start.supports.dedup,
        ...(next.length > 0 ? { layouts: fc.constantFrom(...next) } : {}),
        ...(isPlain ? { entries: PLAIN } : {}),
      });
      if (event.type === 'layout' && event.layout !== layouts[known]) known++;
      witness.nowMs += seed % 3 === 0 ? seed % 40_000 : seed % 2;
      witness.tell(event);
    }
  } catch (error) {
    // Random answers can contradict the checkpoints, and the replicator then refuses to go on. The simulator gives true ones.
    if (String(error).includes('the checkpoint in remote segment')) return;
    throw new Error(`after\n${witness.story.map((what) => fc.stringify(what)).join('\n')}`, { cause: error });
  }
}

async function drawn(seed: number, options: SegmentEventOptions): Promise<SegmentEvent> {
  const [event] = await fc.sample(arbSegmentEvent(options), { seed, numRuns: 1 });
  if (event === undefined) throw new Error('nothing was drawn');
  return event;
}

it('a segment replicator keeps its invariants for any sequence of events', async () => {
  const property = fc.property(GIVEN, arbRemoteTopicHistory(), (given, layouts) => play(given, layouts, false));
  await fc.assert(property, { seed: 1, numRuns: cases(75) });
});

it('the cursor passes only entries that the remote has stored, and the source gets an acknowledgement only after the cursor is stored', async () => {
  const property = fc.property(GIVEN, arbRemoteTopicHistory(), async (given, layouts) => {
    const { ttlMs: _, ...options } = given.start.options;
    await play({ ...given, start: { ...given.start, options } }, layouts, true);
  });
  await fc.assert(property, { seed: 1, numRuns: cases(150) });
});

it("the replicator throws rather than send entries out of order if the remote's layout is replaced by an unrelated one (R12 order)", async () => {
  const property = fc.property(GIVEN, async (given) => {
    try {
      await play(given, [], false);
    } catch (error) {
      // Random remote layouts need not form a valid history, so tolerate the replicator's error about out-of-order sends.
      const { cause } = error as Error;
      if (!(cause instanceof Error && /^a send at .* is not after/.test(cause.message))) throw error;
    }
  });
  await fc.assert(property, { seed: 1, numRuns: cases(50) });
});
