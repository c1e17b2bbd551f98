/** Tests for remotes that deduplicate entries themselves, by keeping dedup state with each segment. */
import { FULL_RANGE } from '../modules/ring/index.js';
import type { RemoteTopic } from '../supervisor/ports/index.js';
import {
  chain,
  checkConsumed,
  childrenOf,
  OTHER_SEGMENT,
  presentLayout,
  type RemoteSuiteFactory,
  remoteTestsOf,
  SOURCE_SEGMENT,
  textOf,
} from './remote-lane.js';
import { check, checkEqual, needed, type RegisterTest, secondSegment } from './suite/index.js';

export function testDedupWindow(setup: RemoteSuiteFactory, test: RegisterTest): void {
  const it = remoteTestsOf('RemoteTopic that detects duplicates', setup, test, 'window');

  it('a resent entry is recognised as a duplicate, even if another process resends it', async (made) => {
    const { another, segmentId, open } = made;
    const lane = await open(segmentId);
    checkEqual(lane.watermark, undefined, 'a producer that never sent has a watermark');
    await lane.store(...chain(1, 2));
    await lane.close();
    const next = await open(segmentId, { from: await another() });
    checkEqual(next.watermark, '7:2', 'the watermark of an opened producer is not the last stored position');
    const replay = (await next.judge(...chain(1, 3))).join(' ');
    check(replay === 'duplicate duplicate stored', `a replay of two entries and a new one gets the results ${replay}`);
    await checkConsumed(made, segmentId, '7:1 7:2 7:3', 'an entry that was sent twice is not stored exactly once');
    const [other] = await (await open(segmentId, { source: { ...SOURCE_SEGMENT, segmentId: 9 } })).judge(['7:1']);
    check(other === 'stored', `a send with the position of another source segment gets the result ${other}`);
  });

  it('a send that names a predecessor that the remote has not stored is refused with `gap`', async (made) => {
    const { segmentId, open } = made;
    const lane = await open(segmentId);
    const gap = (await lane.judge(['7:2', { after: '7:1' }], ['7:3', { after: '7:2' }])).join(' ');
    check(gap === 'gap gap', `sends after a missing one get the results ${gap}`);
    await checkConsumed(made, segmentId, '', 'a send after a gap is stored');
    await lane.store(...chain(1, 3));
    await checkConsumed(made, segmentId, '7:1 7:2 7:3', 'entries are not stored when a lane resends them after a gap');
  });

  it('if one part of an entry is already stored, sending the whole entry returns `partial` and stores nothing', async (made) => {
    const { remote, segmentId, open } = made;
    const lane = await open(segmentId);
    await lane.store(['7:3:16383', { lowestHash: 0x100 }]);
    const known = await watermarkOf(remote, segmentId);
    check(known === '7:3:16383', `the watermark of a part is ${known}`);
    const [whole] = await lane.judge(['7:3', { lowestHash: 0x100 }]);
    check(whole === 'partial 16383', `an entry with a stored part gets the result ${whole}`);
    await checkConsumed(made, segmentId, '7:3:16383', 'a send with the result partial is stored');
    const [rest] = await lane.judge(['7:3', { lowestHash: 0x4000 }]);
    check(rest === 'stored', `the rest of an entry gets the result ${rest}`);
  });

  it('a remote segment reports a separate watermark for each source segment: the last source position that it has stored', async (made) => {
    const { remote, another, split, prune, segmentId, otherId, open } = made;
    checkEqual(await watermarkOf(remote, segmentId), undefined, 'an empty segment has a watermark');
    const lane = await open(segmentId);
    await lane.store(...chain(1, 3), ['9007199254740993:9007199254740993', { after: '7:3' }]);
    const last = '9007199254740993:9007199254740993';
    check((await watermarkOf(await another(), segmentId)) === last, 'the watermark is not the last stored position');
    if (otherId !== undefined)
      checkEqual(await watermarkOf(remote, otherId), undefined, 'a watermark also counts in another segment');
    const other = await watermarkOf(remote, segmentId, OTHER_SEGMENT);
    checkEqual(other, undefined, 'a watermark also counts for another source segment');
    await needed(split, 'split')(segmentId);
    checkEqual(await watermarkOf(remote, segmentId), last, 'the watermark changes when the segment is sealed');
    await needed(prune, 'prune')(segmentId);
    const { type } = await remote.watermark(SOURCE_SEGMENT, segmentId);
    check(type === 'pruned', `the watermark of a pruned segment is ${type}`);
  });

  it('entries stored in a sealed segment are recognised as duplicates when resent to its child segments', async (made) => {
    const { segmentId, open } = made;
    const split = needed(made.split, 'split');
    const lane = await open(segmentId);
    await lane.store(...chain(1, 2));
    await split(segmentId);
    await lane.close();
    for (const childId of await childrenOf(made, segmentId)) {
      const child = await open(childId);
      checkEqual(child.watermark, '7:2', 'a child segment does not inherit the watermark of its sealed parent');
      const replay = (await child.judge(...chain(2, 3))).join(' ');
      check(replay === 'duplicate stored', `a replay in a child segment gets the results ${replay}`);
      await checkConsumed(made, childId, '7:3', 'an entry that a sealed parent has is stored again');
    }
  });

  it('a merged segment deduplicates the entries of its parents, even if the producer wrote to only one parent', async (made) => {
    const { remote, prune, open } = made;
    const merge = needed(made.merge, 'merge');
    const leftId = made.segmentId;
    const rightId = secondSegment(made.otherId);
    const sourceRange = (await presentLayout(remote)).segments.get(leftId)?.range ?? FULL_RANGE;
    const inLeft = await open(leftId);
    await inLeft.store(['7:1', { sourceRange }], ['7:2', { after: '7:1', sourceRange }]);
    const anywhere = await open(leftId, { source: OTHER_SEGMENT });
    await anywhere.store(...chain(1, 2));
    for (const lane of [inLeft, anywhere]) await lane.close();
    await merge(leftId, rightId);
    const [childId] = await childrenOf(made, leftId);
    check(childId !== undefined, 'a merge makes no segment');
    for (const parentId of [leftId, rightId]) await prune?.(parentId);
    const child = await open(childId);
    const replay = (await child.judge(...chain(1, 3))).join(' ');
    const known = 'a merged segment stores again what the only parent in the source range has';
    check(replay === 'duplicate duplicate stored', `${known}: a replay is answered ${replay}`);
    const other = await open(childId, { source: OTHER_SEGMENT });
    const [first] = await other.judge(['7:1']);
    const lost = 'a merged segment drops a send that one of its parents may lack';
    check(first === 'stored', `${lost}: it is answered ${first}`);
  });

  it('the watermark stays before an incomplete chunked message, but stored chunks are recognised as duplicates when resent', async (made) => {
    const { remote, segmentId, open } = made;
    const lane = await open(segmentId);
    await lane.store(['7:1', { completeTo: null }]);
    const rule = 'the watermark is not before the first chunk of an incomplete message';
    checkEqual(await watermarkOf(remote, segmentId), undefined, rule);
    await lane.store(['7:2', { after: '7:1' }], ['7:3', { after: '7:2', completeTo: '7:2' }]);
    await lane.store(['7:4', { after: '7:3', completeTo: '7:2' }]);
    checkEqual(await watermarkOf(remote, segmentId), '7:2', rule);
    const [again] = await lane.judge(['7:3', { completeTo: '7:2' }]);
    check(again === 'duplicate', `a stored chunk that is sent again gets the result ${again}`);
    checkEqual(await watermarkOf(remote, segmentId), '7:2', rule);
    await lane.store(['7:5', { after: '7:4' }]);
    checkEqual(await watermarkOf(remote, segmentId), '7:5', 'the watermark stays before a complete message');
  });

  it('if a segment is sealed before a chunked message is complete, the segments that replace it accept the whole message', async (made) => {
    const { remote, open } = made;
    const split = needed(made.split, 'split');
    for (const [i, segmentId] of [made.segmentId, secondSegment(made.otherId)].entries()) {
      const completeTo = i === 0 ? '7:1' : null;
      const lane = await open(segmentId);
      if (completeTo !== null) await lane.store([completeTo]);
      await lane.store(['7:2', { completeTo }], ['7:3', { after: '7:2', completeTo }]);
      await split(segmentId);
      await lane.close();
      const rule = 'a segment sealed within a chunked message hands on the state of its chunks';
      check((await watermarkOf(remote, segmentId)) === (completeTo ?? undefined), rule);
      for (const childId of await childrenOf(made, segmentId)) {
        const child = await open(childId);
        check(child.watermark === (completeTo ?? undefined), rule);
        await child.store(...chain(2, 4));
        await checkConsumed(
          made,
          childId,
          '7:2 7:3 7:4',
          'a chunked message is not stored completely in a child segment',
        );
      }
    }
  });

  it('a watermark comes with the checksum of its send, also in an active segment', async ({
    remote,
    segmentId,
    open,
  }) => {
    const lane = await open(segmentId);
    await lane.store(['7:1', { checksum: 1 }], ['7:2', { after: '7:1', checksum: 2 ** 32 - 1 }]);
    const answer = await remote.watermark(SOURCE_SEGMENT, segmentId);
    check(
      answer.type === 'known' && textOf(answer.watermark) === '7:2',
      'the watermark is not the last stored position',
    );
    checkEqual(answer.checksum, 2 ** 32 - 1, 'the checksum is not that of the last stored send');
  });

  it('a watermark that stays before an incomplete chunked message comes with the last stored send', async (made) => {
    const { remote, segmentId, open } = made;
    const lastOf = async () => {
      const answer = await remote.watermark(SOURCE_SEGMENT, segmentId);
      check(answer.type === 'known', `the watermark of an existing segment is ${answer.type}`);
      return answer.last && `${textOf(answer.last.position)} with the checksum ${answer.last.checksum}`;
    };
    const lane = await open(segmentId);
    await lane.store(['7:1', { checksum: 1 }], ['7:2', { after: '7:1', completeTo: '7:1', checksum: 2 }]);
    checkEqual(await lastOf(), '7:2 with the checksum 2', '`last` is not the last stored send');
    await lane.store(['7:3', { after: '7:2', checksum: 3 }]);
    checkEqual(await lastOf(), null, '`last` is not null after a complete message');
  });

  it('after a restore, the watermark has gone back with the entries, and a send after a lost one is not stored', async (made) => {
    const { remote, segmentId, open, eventually } = made;
    const lane = await open(segmentId);
    await lane.store(['7:1']);
    const restore = await needed(made.backUp, 'backUp')();
    await lane.store(['7:2', { after: '7:1' }]);
    await restore();
    await eventually(async () => {
      const answer = await remote.watermark(SOURCE_SEGMENT, segmentId);
      return answer.type === 'known' && textOf(answer.watermark) === '7:1';
    }, 'the watermark has not gone back');
    await lane.judge(['7:3', { after: '7:2' }]);
    await checkConsumed(made, segmentId, '7:1', 'an entry is stored after one that the remote has lost');
  });
}

async function watermarkOf(
  remote: RemoteTopic,
  segmentId: number,
  source = SOURCE_SEGMENT,
): Promise<string | undefined> {
  const result = await remote.watermark(source, segmentId);
  check(result.type === 'known', `the watermark of an existing segment is ${result.type}`);
  return textOf(result.watermark);
}
