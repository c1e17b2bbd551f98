/** A host gives only the required members of its ports, and one of the clusters is restored. */
import { type CursorStore, createReplicator, type EntrySource } from 'isthmus';
import { testEntrySource } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { withCapabilities } from '../../../../src/supervisor/runtime/source.js';
import { evidenceOf } from '../../../../src/testing/checked-reader.js';
import { partitionHost } from '../../../support/partition-host.js';
import { requiredOf } from '../../../support/required-members.js';
import { verdictOf } from '../../../support/verdict.js';
import { HIGH, type Keeper, LOW, RestoreStage } from '../restores/restore-stage.js';

/** Starts a replicator whose source never reports a gap, and whose cursor store does not say where it is. */
function start(stage: RestoreStage, wrap = (source: EntrySource) => source): void {
  stage.start({}, ({ source, cursors: { load, write }, ...ports }, options) => {
    const read: EntrySource['read'] = (id, after, limits) => source.read(id, after, { ...limits, reportsGaps: false });
    const required = wrap({ ...requiredOf(source), segmentHash: source.segmentHash, read });
    return createReplicator({ ...ports, source: required, cursors: { load, write } }, options);
  });
}

/** Replicates the messages 0 to 3. The backup has 0 and 1. */
async function backedUp(stage: RestoreStage, side: 'source' | 'remote', begin = start): Promise<() => void> {
  begin(stage);
  await stage.write(LOW, HIGH);
  const restore = stage.backUp(side);
  await stage.write(LOW, HIGH);
  return restore;
}

const at = (entryId: number) => ({ ledgerId: 0n, entryId: BigInt(entryId) });
const KEEPERS: readonly Keeper[] = ['own store', 'source', 'remote'];
const CASES = KEEPERS.flatMap((keeper) => [true, false].map((isStopped) => ({ keeper, isStopped })));

describe.each(['window', 'readBack'] as const)('a source with the required members, and dedup by %s', (dedup) => {
  const cases = CASES.filter(({ keeper }) => dedup === 'window' || keeper !== 'source');

  it.each(cases)('replicates the new messages of a restored source: %j', async ({ keeper, isStopped }) => {
    const stage = new RestoreStage(keeper, dedup);
    const restore = await backedUp(stage, 'source');
    if (isStopped) await stage.stop();
    restore();
    await stage.write(LOW, HIGH, LOW);
    if (isStopped) start(stage);
    await stage.settle();
    expect(stage.copies).toEqual([0, 1, 2, 3, 4, 5, 6]);
    expect(stage.reports).toEqual(['source']);
  });

  it.each(CASES)('sends the lost copies of a restored destination again: %j', async ({ keeper, isStopped }) => {
    const stage = new RestoreStage(keeper, dedup);
    const restore = await backedUp(stage, 'remote');
    if (isStopped) await stage.stop();
    restore();
    await stage.write(LOW);
    if (isStopped) start(stage);
    await stage.settle();
    expect([stage.copies, stage.losses]).toEqual([[0, 1, 2, 3, 4], []]);
  });
});

describe.each(['required', 'all'])('a source with %s members', (members) => {
  it.each([
    // The destination has entry 1, but nothing shows any more that it belonged to the second segment.
    [2, [0, 1, 2, 3], 'possible'],
    [3, [0, 1, 3], 'certain'],
    [4, [0, 1], 'certain'],
  ])('has deleted %i entries, so a restored destination gets %j, and a %s loss', async (deleted, copies, certainty) => {
    const stage = new RestoreStage();
    const restore = await backedUp(stage, 'remote', members === 'all' ? () => stage.start() : start);
    await stage.settle();
    stage.source.trim(0, at(deleted - 1));
    restore();
    await stage.settle();
    expect(stage.copies).toEqual(copies);
    expect(stage.losses).toMatchObject([{ certainty, to: at(deleted - 1) }]);
  });
});

it.each(['window', 'readBack'] as const)(
  'a cursor store without `isOnRemote` passes no copy that a restore removes just before its write, with dedup by %s',
  async (dedup) => {
    const stage = new RestoreStage('remote', dedup);
    const restores: (() => void)[] = [];
    stage.start({}, ({ cursors, ...ports }, options) => {
      const write: CursorStore['write'] = async (changes) => {
        const restore = stage.copies.includes(1) ? restores.shift() : undefined;
        if (restore === undefined) return cursors.write(changes);
        restore();
        throw new Error('the connection is closed');
      };
      return createReplicator({ ...ports, cursors: { load: cursors.load, write } }, options);
    });
    await stage.write(LOW);
    await stage.settle();
    restores.push(stage.backUp('remote'));
    await stage.write(LOW);
    await stage.write(LOW, LOW);
    await stage.settle();
    expect([restores, stage.arrivals, stage.losses]).toEqual([[], [0, 1, 2, 3], []]);
  },
);

it.each([2, 3])('entries up to 0:%i that are deleted just before they are sent again are reported', async (last) => {
  const stage = new RestoreStage();
  const restore = await backedUp(stage, 'remote');
  await stage.settle();
  await stage.stop();
  restore();
  let isFoundKept = false;
  start(stage, (source) => ({
    ...source,
    read(id, after, options) {
      if (isFoundKept) stage.source.trim(0, at(last));
      isFoundKept ||= after === undefined;
      return source.read(id, after, options);
    },
  }));
  await stage.settle();
  expect(stage.losses).toMatchObject([{ certainty: 'certain', to: at(last) }]);
});

it('a source that deletes each entry at its acknowledgement, and refuses to read it, draws no report', async () => {
  const stage = new RestoreStage();
  const strict = (source: EntrySource): EntrySource => ({
    ...source,
    acknowledge: (id, position) => source.acknowledge(id, position).then(() => void stage.source.trim(id, position)),
    async read(id, after, options) {
      const { entryId = -1n } = (await source.acknowledged(id)) ?? {};
      if ((after?.entryId ?? -1n) < entryId) throw new Error('the offset is out of range');
      return source.read(id, after, options);
    },
  });
  for (let runs = 0; runs < 2; runs++) {
    start(stage, strict);
    await stage.write(LOW, HIGH);
    await stage.settle();
    expect(stage.replicator?.status()).not.toHaveProperty('checkFailure');
    await stage.stop();
  }
  expect([stage.copies, stage.reports, stage.losses]).toEqual([[0, 1, 2, 3], [], []]);
});

/** Lets each read wait for the end of the read before it. */
function oneReadAtATime(source: EntrySource): EntrySource {
  let turn: Promise<unknown> = Promise.resolve();
  const read: EntrySource['read'] = (...call) => {
    const result = turn.then(() => source.read(...call));
    turn = result.catch(() => undefined);
    return result;
  };
  return { ...source, read };
}

it('a source that serves one read at a time is told to implement `holds`, and works with it', async () => {
  const stage = new RestoreStage();
  start(stage, oneReadAtATime);
  await stage.write(LOW);
  await stage.settle();
  expect(stage.replicator?.status().segments[0]?.lanes[0]?.failure).toContain('give it the method `holds`');
  await stage.stop();
  const { holds } = withCapabilities(stage.source.source('b')).history;
  start(stage, (source) => ({ ...oneReadAtATime(source), holds }));
  await stage.write(HIGH);
  await stage.settle();
  expect([stage.copies, stage.source.backlog(0, 'b')]).toEqual([[0, 1], 0]);
});

it('the suite for sources refuses a source that serves one read at a time, and has no `holds`', async () => {
  const setup = () => {
    const host = partitionHost();
    return { ...host, source: oneReadAtATime(requiredOf(host.source)) };
  };
  const verdict = verdictOf((test) =>
    testEntrySource(setup, (title, work) => title.includes('while another read waits') && test(title, work)),
  );
  expect(await verdict).toContain('cannot serve two reads at once');
});

it('the derived `holds` confirms a range of markers, and denies it if it has an entry or is after the end', async () => {
  const host = partitionHost();
  const { holds } = withCapabilities(requiredOf(host.source)).history;
  host.append(0, 1);
  host.appendMarker(0);
  host.append(0, 1);
  const { entries } = await host.source.read(0, undefined, {
    maxEntries: 1,
    maxBytes: 1,
    signal: new AbortController().signal,
  });
  const evidence = evidenceOf(entries[0] ?? expect.unreachable());
  const upTo = (entryId: bigint) => holds(0, evidence, { ledgerId: 1n, entryId });
  expect(await Promise.all([3n, 6n, 7n].map(upTo))).toEqual([true, false, false]);
});
