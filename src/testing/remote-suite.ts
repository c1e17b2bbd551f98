/**
 * Acceptance suite for `RemoteTopic`. Pass `it` or `test` of your test runner, and a `setup` that creates a fresh topic for each
 * test. The suite checks only what the remote declares in `supports`. Each failure message names the broken rule.
 */

import { testFloors } from './floor-suite.js';
import { testReadBack } from './read-back-suite.js';
import {
  chain,
  checkConsumed,
  childrenOf,
  OTHER_SEGMENT,
  type RemoteTopicSetup,
  remoteTestsOf,
  SOURCE_SEGMENT,
  sendOf,
} from './remote-lane.js';
import {
  check,
  checkEqual,
  checkLayouts,
  needed,
  pause,
  type RegisterTest,
  skip,
  type WithOptionalSplit,
} from './suite/index.js';
import { testDedupWindow } from './window-suite.js';

/** How long a test waits to show that a result does not arrive, in milliseconds. */
const A_WHILE = 40;

/**
 * Registers the acceptance tests of a `RemoteTopic`. They check only what the remote declares in `supports`.
 *
 * @example
 * ```ts
 * testRemoteTopic(() => {
 *   const topic = newTopic();
 *   const stored = (segmentId: number) => topic.entries(segmentId).map(({ bytes }) => bytes);
 *   return { remote: topic.remote('east'), another: () => topic.remote('east'), stored };
 * }, it);
 * ```
 */
export function testRemoteTopic(
  setup: () => Promise<WithOptionalSplit<RemoteTopicSetup>> | WithOptionalSplit<RemoteTopicSetup>,
  test: RegisterTest,
): void {
  const it = remoteTestsOf('RemoteTopic', setup, test);

  it('a watch yields the current layout and every change in order, and ends when its signal aborts', async (made) => {
    const { remote, split, eventually, segmentId } = made;
    const seen = await checkLayouts((signal) => remote.layouts(signal), split && (() => split(segmentId)), eventually);
    for (const { cluster, active, segments } of seen) {
      checkEqual(cluster, remote.cluster, 'a layout has another cluster name than the topic');
      const isHeld = active.every((segment) => segments.get(segment.segmentId)?.state === 'active');
      check(isHeld, 'the map of all segments lacks an active one');
    }
    needed(split, 'split');
    const last = seen.at(-1) ?? seen[0];
    checkEqual(last.segments.get(segmentId)?.state, 'sealed', 'a layout lacks the sealed segments');
  });

  it('only one producer can have a name on a segment, until it is closed', async (made) => {
    const { remote, another, segmentId, otherId, open } = made;
    const lane = await open(segmentId);
    for (const process of [remote, await another()]) {
      const second = await process.open(SOURCE_SEGMENT, segmentId, () => undefined);
      check(second.type === 'fenced', `opening a second producer with the same name returns ${second.type}`);
    }
    await open(segmentId, { source: OTHER_SEGMENT });
    if (otherId !== undefined) await open(otherId);
    await lane.store(['7:1']);
    await lane.close();
    await open(segmentId, { from: await another() });
  });

  it('a producer cannot be opened on a sealed segment, but can be opened on the segments that replace it', async (made) => {
    const { remote, segmentId, open } = made;
    const split = needed(made.split, 'split');
    await split(segmentId);
    const opened = await remote.open(SOURCE_SEGMENT, segmentId, () => undefined);
    check(opened.type === 'sealed', `opening a sealed segment returns ${opened.type}`);
    for (const childId of await childrenOf(made, segmentId)) {
      const lane = await open(childId);
      await lane.store(['7:1']);
    }
  });

  it('sent entries are stored unchanged and in order, and each send gets one result', async (made) => {
    const { segmentId, otherId, open } = made;
    const lane = await open(segmentId);
    await lane.store(...chain(1, 5));
    await checkConsumed(made, segmentId, '7:1 7:2 7:3 7:4 7:5', 'the stored entries differ from the sent ones');
    if (otherId !== undefined) await checkConsumed(made, otherId, '', 'a send is also stored in another segment');
    await pause(A_WHILE);
    checkEqual(lane.results.length, 5, 'a send gets more than one result');
    const entryIds = lane.results.flatMap((result) => {
      return result.type === 'stored' && result.at !== undefined ? [result.at.entryId] : [];
    });
    const ascends = entryIds.every((entryId, i) => i === 0 || entryId > (entryIds[i - 1] ?? -1n));
    check(ascends, 'the positions in results do not ascend');
  });

  it('a send gets no result after its producer was closed', async ({ remote, segmentId, open }) => {
    const { producer, results } = await open(segmentId);
    for (const step of chain(1, remote.supports.failStop ? 20 : 1)) producer.send(sendOf(...step));
    await producer.close();
    const told = results.length;
    await pause(A_WHILE);
    checkEqual(results.length, told, 'a result arrives after the producer was closed');
  });

  it('an entry above the size limit gets the result tooLarge, and later sends fail too', async (made) => {
    const { remote, segmentId, open } = made;
    const { dedup, failStop } = remote.supports;
    const lane = await open(segmentId);
    const large = { after: '7:1', size: remote.maxEntryBytes };
    const following = chain(3, 4).map(([position, { after = '7:2' } = {}]) => [position, { after }] as const);
    const isChecked = failStop || dedup === 'window';
    const results = await lane.judge(['7:1'], ['7:2', large], ...(isChecked ? following : []));
    check(results[1] === 'tooLarge', `an entry above the size limit gets the result ${results[1]}`);
    for (const result of results.slice(2)) {
      const failed = !/^(stored|duplicate|partial)/.test(result);
      check(failed, `a send after a failed one gets the result ${result}`);
    }
    await checkConsumed(made, segmentId, '7:1', 'a failed send, or one after it, is stored');
    await lane.close();
    const anew = await open(segmentId);
    await anew.store(...chain(3, 4));
  });

  it('an entry that the remote failed to write is stored when it is sent again', async (made) => {
    const { remote, segmentId, open } = made;
    const failNextWrite = needed(made.failNextWrite, 'failNextWrite');
    let lane = await open(segmentId);
    for (const [step] of chain(1, 6)) {
      await failNextWrite(segmentId);
      const [failed] = await lane.judge([step]);
      check(failed !== 'stored' && failed !== 'duplicate', `a write that failed is answered ${failed}`);
      // On a remote without deduplication, retrying a failed send requires a new producer.
      if (remote.supports.dedup === 'readBack') {
        await lane.close();
        lane = await open(segmentId);
      }
      const [again] = await lane.judge([step]);
      check(again === 'stored', `an entry that is sent again after a failed write is answered ${again}`);
    }
    await checkConsumed(made, segmentId, '7:1 7:2 7:3 7:4 7:5 7:6', 'after failed writes, an entry is not stored once');
  });

  it('a send to a sealed segment gets the result sealed and is not stored', async (made) => {
    const { segmentId, open } = made;
    const split = needed(made.split, 'split');
    const lane = await open(segmentId);
    await lane.store(['7:1']);
    await split(segmentId);
    const [first] = await lane.judge(['7:2', { after: '7:1' }]);
    check(first === 'sealed', `a send to a sealed segment gets the result ${first}`);
    await checkConsumed(made, segmentId, '7:1', 'a send to a sealed segment is stored');
  });

  it('sends over a cut connection are not reported as stored, and the producer name can be used again', async (made) => {
    const { remote, another, segmentId, open } = made;
    const disconnect = needed(made.disconnect, 'disconnect');
    const lane = await open(segmentId);
    await lane.store(['7:1']);
    await disconnect();
    const [cut] = await lane.judge(['7:2', { after: '7:1' }]);
    check(cut === 'ambiguous' || cut === 'unavailable', `a send over a cut connection gets the result ${cut}`);
    await open(segmentId, { from: await another() });
    await lane.close();
    const second = await remote.open(SOURCE_SEGMENT, segmentId, () => undefined);
    check(second.type === 'fenced', 'closing a disconnected producer releases a name that another one uses');
  });

  it('the identity of the topic is the same in each process', async ({ remote, another }) => {
    const identity = remote.identity?.bind(remote) ?? skip('the remote has no `identity`');
    checkEqual(await (await another()).identity?.(), await identity(), 'another process finds another identity');
  });

  testDedupWindow(setup, test);
  testFloors(setup, test);
  testReadBack(setup, test);
}
