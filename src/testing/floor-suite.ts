/** Tests that a new segment reports what its parents have stored after its own watermark. */
import { formatRange } from '../modules/ring/index.js';
import {
  childrenOf,
  presentLayout,
  type RemoteSuiteFactory,
  type RemoteTest,
  remoteTestsOf,
  SOURCE_SEGMENT,
  textOf,
} from './remote-lane.js';
import { check, checkEqual, needed, type RegisterTest, secondSegment } from './suite/index.js';

const NO_FLOORS = 'the remote reports no floors, so a crash around a layout change can store messages twice';

export function testFloors(setup: RemoteSuiteFactory, test: RegisterTest): void {
  const it = remoteTestsOf('RemoteTopic that detects duplicates', setup, test, 'window');

  it('a merged segment reports the higher watermark of its pruned parents as a floor, until it has reached it', async (made) => {
    const merge = needed(made.merge, 'merge');
    const [left, right] = (await presentLayout(made.remote)).active;
    secondSegment(made.otherId);
    check(left !== undefined && right !== undefined, 'the layout has lost a segment');
    const lane = await made.open(left.segmentId);
    await lane.store(['7:5']);
    await lane.close();
    await merge(left.segmentId, right.segmentId);
    const [childId] = await childrenOf(made, left.segmentId);
    check(childId !== undefined, 'a merge makes no segment');
    for (const { segmentId } of [left, right]) await made.prune?.(segmentId);
    const floors = await floorsOf(made, childId);
    checkEqual(
      floors,
      [`${formatRange(left.range)} up to 7:5`],
      'the floors of a merged segment are not what its parents have',
    );
    await (await made.open(childId)).store(['7:4']);
    checkEqual(await floorsOf(made, childId), floors, 'a floor changes before the watermark has reached it');
  });

  it('after a seal within chunked messages, the floor of each new segment lists the incomplete ones', async (made) => {
    const split = needed(made.split, 'split');
    const [parent] = (await presentLayout(made.remote)).active;
    check(parent !== undefined, 'the layout has no active segment');
    const lane = await made.open(parent.segmentId);
    await lane.store(['7:5', { completeTo: '7:1', incomplete: ['7:2', '7:4'] }]);
    await lane.close();
    await split(parent.segmentId);
    const childIds = await childrenOf(made, parent.segmentId);
    await made.prune?.(parent.segmentId);
    for (const childId of childIds) {
      const floors = await floorsOf(made, childId);
      checkEqual(
        floors,
        [`${formatRange(parent.range)} up to 7:5 without 7:2 without 7:4`],
        'the floors after a seal are not what the parent has',
      );
    }
  });
}

/** The floors as another process gets them, as texts. An empty list is an answer, and a replicator relies on it. */
async function floorsOf({ another }: RemoteTest, segmentId: number): Promise<string[]> {
  const answer = await (await another()).watermark(SOURCE_SEGMENT, segmentId);
  check(answer.type === 'known', `the watermark of an existing segment is ${answer.type}`);
  check(answer.floors !== undefined, NO_FLOORS);
  return answer.floors.map(({ range, watermark, incomplete = [] }) =>
    [`${formatRange(range)} up to ${textOf(watermark)}`, ...incomplete.map(textOf)].join(' without '),
  );
}
