/**
 * The tests of `RemoteTopic` for remotes from which the replicator reads back what was stored. They test reading, barriers
 * (entries that consumers never see) and pins (subscriptions that keep entries).
 */

import { comparePositions, joinBuffers, parseEntry, type SourcePosition } from '../modules/entry/index.js';
import { entryChecksum } from '../supervisor/core/replication/index.js';
import type { RemoteTopic, StoredEntry } from '../supervisor/ports/index.js';
import {
  bodiesOf,
  chain,
  checkConsumed,
  type RemoteSuiteFactory,
  remoteTestsOf,
  sendOf,
  textOf,
} from './remote-lane.js';
import { check, checkEqual, needed, pause, type RegisterTest, rejects, secondSegment, skip } from './suite/index.js';

type Range = Parameters<RemoteTopic['readBack']>[1];

/** How long a test waits to confirm that a late send from an old connection is not stored, in milliseconds. */
const A_WHILE = 40;

export function testReadBack(setup: RemoteSuiteFactory, test: RegisterTest): void {
  const it = remoteTestsOf('RemoteTopic that is read back', setup, test, 'readBack');

  it('a barrier entry is stored after all earlier sends, and consumers never see it', async (made) => {
    const { remote, segmentId, open } = made;
    const lane = await open(segmentId);
    const first = await lane.producer.barrier();
    await lane.store(...chain(1, 3));
    const second = await lane.producer.barrier();
    await lane.store(['7:4', { after: '7:3' }]);
    await checkConsumed(made, segmentId, '7:1 7:2 7:3 7:4', 'consumers do not get exactly the sent entries');
    const before = await read(remote, segmentId, { after: undefined, through: first });
    checkEqual(bodiesOf(bytesOf(before)), '', 'an entry is before a barrier that was stored first');
    const between = await read(remote, segmentId, { after: first, through: second });
    check(
      bodiesOf(bytesOf(between)) === '7:1 7:2 7:3',
      'entries sent between two barriers are not stored between them',
    );
  });

  it('a read-back returns the stored entries of a range unchanged and in order', async (made) => {
    const { remote, another, stored, segmentId, otherId, open } = made;
    const lane = await open(segmentId);
    const other = otherId === undefined ? undefined : await open(otherId);
    await lane.store(...chain(1, 4));
    await other?.store(['8:1']);
    const through = await lane.producer.barrier();
    await lane.store(['7:5', { after: '7:4' }]);
    const all = await read(await another(), segmentId, { after: undefined, through });
    checkEqual(bodiesOf(bytesOf(all)), '7:1 7:2 7:3 7:4', 'a read-back does not return all entries up to its end');
    const consumed = (await stored(segmentId)).map((bytes) => parseEntry(bytes));
    const areWhole = all.every(({ bytes }, i) => textOfEntry(bytes) === consumed[i]?.metadata.sourcePosition);
    check(areWhole, 'a read-back returns a changed entry');
    checkPlaces(
      all,
      lane.results.flatMap((result) => (result.type === 'stored' ? [result.at] : [])),
    );
    for (const [i, { position }] of all.entries()) {
      const following = await read(remote, segmentId, { after: position, through });
      const isAfter = bodiesOf(bytesOf(following)) === bodiesOf(bytesOf(all.slice(i + 1)));
      check(isAfter, 'a read-back does not start with the first entry after its position');
      const upTo = await read(remote, segmentId, { after: undefined, through: position });
      const isUpTo = bodiesOf(bytesOf(upTo)) === bodiesOf(bytesOf(all.slice(0, i + 1)));
      check(isUpTo, 'a read-back does not end with the last entry of its range');
    }
  });

  it('after a new producer has written its barrier entry, no late send from an earlier connection is stored', async (made) => {
    const { remote, another, stored, disconnect, segmentId, open } = made;
    const old = await open(segmentId);
    for (const step of chain(1, remote.supports.failStop ? 50 : 1)) old.producer.send(sendOf(...step));
    await (disconnect === undefined ? old.close() : disconnect());
    const next = await open(segmentId, { from: await another() });
    const through = await next.producer.barrier();
    const found = bodiesOf(bytesOf(await read(remote, segmentId, { after: undefined, through })));
    await pause(A_WHILE);
    const all = bodiesOf(await stored(segmentId));
    checkEqual(all, found, 'an entry of an older connection is stored after the barrier');
    if (disconnect !== undefined)
      check(await rejects(old.producer.barrier()), 'a barrier over a cut connection does not reject');
  });

  it('read-back of a sealed segment returns all its entries, and needs no barrier entry to mark the end', async (made) => {
    const { remote, segmentId, otherId, open } = made;
    const split = needed(made.split, 'split');
    const lane = await open(segmentId);
    await lane.store(...chain(1, 3));
    for (const id of [segmentId, otherId]) if (id !== undefined) await split(id);
    await lane.close();
    const all = await read(remote, segmentId, { after: undefined, through: 'end' });
    checkEqual(bodiesOf(bytesOf(all)), '7:1 7:2 7:3', 'a sealed segment is not read back to its end');
    const following = await read(remote, segmentId, { after: all.at(-1)?.position, through: 'end' });
    checkEqual(following.length, 0, 'a read-back returns entries after the end of a sealed segment');
    const none = await read(remote, secondSegment(otherId), { after: undefined, through: 'end' });
    checkEqual(bodiesOf(bytesOf(none)), '', 'a read-back returns entries of an empty sealed segment');
  });

  it('a read-back rejects if its signal aborts or its segment was deleted', async ({
    remote,
    split,
    prune,
    segmentId,
    open,
  }) => {
    const lane = await open(segmentId);
    await lane.store(...chain(1, 3));
    const through = await lane.producer.barrier();
    await lane.close();
    const range = { after: undefined, through };
    const aborted = rejects(read(remote, segmentId, range, AbortSignal.abort()));
    check(await aborted, 'a read-back does not reject when its signal aborts');
    await needed(split, 'split')(segmentId);
    await needed(prune, 'prune')(segmentId);
    const pruned = rejects(read(remote, segmentId, { after: undefined, through: 'end' }));
    check(await pruned, 'a read-back of a deleted segment ends as if the segment were empty');
  });

  it('a pin (the subscription for reading back) never goes back, and keeps all entries after its position', async (made) => {
    const { remote, another, trim, segmentId, otherId, open } = made;
    const pin = remote.pin ?? skip('this remote has no pin');
    checkEqual(await pin.position(segmentId), undefined, 'a new pin is not at the start of a segment');
    const lane = await open(segmentId);
    await lane.store(...chain(1, 4));
    const through = await lane.producer.barrier();
    const all = await read(remote, segmentId, { after: undefined, through });
    const [first, second] = all.map(({ position }) => position) as [SourcePosition, SourcePosition];
    await pin.move(segmentId, second);
    const standsAt = async (of: RemoteTopic) => textOf(await of.pin?.position(segmentId)) === textOf(second);
    check(await standsAt(remote), 'a pin is not at the position that it was moved to');
    check(await standsAt(await another()), 'another process finds the pin at another position');
    if (otherId !== undefined)
      checkEqual(await pin.position(otherId), undefined, 'a move of the pin on one segment changes another segment');
    await pin.move(segmentId, first);
    check(await standsAt(remote), 'a pin went back');
    await needed(trim, 'trim')(segmentId, through);
    const kept = await read(remote, segmentId, { after: second, through });
    checkEqual(bodiesOf(bytesOf(kept)), '7:3 7:4', 'entries after the pin are trimmed');
  });

  it('the pin reports the last position of a segment to every process', async (made) => {
    const { remote, another, segmentId, open } = made;
    const pin = remote.pin ?? skip('this remote has no pin');
    const lane = await open(segmentId);
    await lane.store(...chain(1, 2));
    const ends = [await pin.end(segmentId), await (await another()).pin?.end(segmentId)];
    const all = await read(remote, segmentId, { after: undefined, through: await lane.producer.barrier() });
    for (const end of ends) checkEqual(end, all.at(-1)?.position, 'a pin does not report the end of a segment');
  });

  it('a removed pin keeps no entries, can be removed again, and does not prevent a new start of replication', async (made) => {
    const { remote, another, trim, segmentId, open } = made;
    const pin = remote.pin ?? skip('this remote has no pin');
    const lane = await open(segmentId);
    await lane.store(...chain(1, 3));
    const through = await lane.producer.barrier();
    const [first] = await read(remote, segmentId, { after: undefined, through });
    await lane.close();
    if (first !== undefined) await pin.move(segmentId, first.position);
    await pin.remove();
    await pin.remove();
    if (trim !== undefined) {
      await trim(segmentId, through);
      const kept = await read(remote, segmentId, { after: undefined, through });
      check(kept.length === 0, 'a removed pin still keeps entries');
    }
    const next = await open(segmentId, { from: await another() });
    await next.store(['7:4']);
  });

  it('a pin is released only while it is unused, and replication can start again afterwards', async (made) => {
    const { remote, segmentId, open } = made;
    const { pin } = remote;
    if (pin?.release === undefined) skip('this remote has no pin with `release`');
    const lane = await open(segmentId);
    await lane.store(...chain(1, 2));
    const through = await lane.producer.barrier();
    const [first] = (await read(remote, segmentId, { after: undefined, through })) as [StoredEntry];
    await lane.close();
    check(!(await pin.release(async () => false)), 'a pin is released although it is used');
    check(
      (await pin.retains?.(segmentId, first.position)) === true,
      'a pin with `release` does not say that it retains its entries',
    );
    await pin.release(async () => true);
    await (await open(segmentId)).store(['7:3']);
  });

  it('`holds` confirms a stored copy, and denies it after a restore, even if its position is used again', async (made) => {
    const { remote, segmentId, open, eventually } = made;
    const holds = remote.holds?.bind(remote) ?? skip('the remote has no `holds`, so a restore may go unnoticed');
    const restore = await made.backUp?.();
    const lane = await open(segmentId);
    const send = sendOf('7:1');
    lane.producer.send(send);
    await eventually(() => lane.results.length > 0, 'a send gets no result');
    const [result] = lane.results;
    check(
      result?.type === 'stored' && result.at !== undefined,
      'a remote with `holds` does not report where it stores a copy',
    );
    const evidence = { position: result.at, checksum: entryChecksum(joinBuffers(send.buffers)) };
    check(await holds(segmentId, evidence), 'a stored copy is denied');
    check(
      !(await holds(segmentId, { ...evidence, checksum: (evidence.checksum ^ 1) >>> 0 })),
      'another entry is confirmed',
    );
    await needed(restore, 'backUp')();
    await lane.close();
    await (await open(segmentId)).store(...chain(2, 4));
    check(!(await holds(segmentId, evidence)), 'a lost copy is confirmed after its position was used again');
  });
}

/** Reads back all entries of a range except barriers, and checks that their positions ascend. */
async function read(
  remote: RemoteTopic,
  segmentId: number,
  range: Range,
  signal: AbortSignal = new AbortController().signal,
): Promise<StoredEntry[]> {
  const all: StoredEntry[] = [];
  for await (const piece of remote.readBack(segmentId, range, signal)) all.push(...piece);
  for (const [i, { position }] of all.entries()) {
    const before = all[i - 1]?.position;
    const ascends = before === undefined || comparePositions(before, position) < 0;
    check(ascends, 'the positions of a read-back do not ascend');
  }
  return all.filter(({ bytes }) => parseEntry(bytes).metadata.markerType === undefined);
}

function bytesOf(entries: readonly StoredEntry[]): Uint8Array[] {
  return entries.map(({ bytes }) => bytes);
}

function textOfEntry(bytes: Uint8Array): string | undefined {
  return parseEntry(bytes).metadata.sourcePosition;
}

/** Checks that entries are read back at the positions that were reported when they were sent. */
function checkPlaces(entries: readonly StoredEntry[], told: readonly (SourcePosition | undefined)[]): void {
  for (const [i, { position }] of entries.entries()) {
    const place = told[i];
    const isSame = place === undefined || comparePositions(place, position) === 0;
    check(isSame, 'an entry is read back at another position than its result reported');
  }
}
