/** One kind of request keeps failing, while all others work. The status must say so, but not for a failure that passes. */
import { expect, onTestFinished, vi } from 'vitest';
import { StepBackCheck } from '../../src/supervisor/runtime/restores/check.js';
import type { Broker } from './broker/broker.js';
import type { Scalable } from './broker/disk.js';
import { NAMESPACE } from './plan/mix.js';
import { TOPIC } from './plan/plain.js';
import { APP, type stageOf, wait } from './scalable-stage.js';
import { ACTIVE, story } from './scalable-story.js';

type Stage = ReturnType<typeof stageOf>;

const SEGMENT_STATISTICS = `/admin/v2/scalable/${TOPIC}/segments/0/stats`;
const MIRROR = { topic: TOPIC, from: 'east', to: 'west', subscription: APP };

const atRisk = (cause: RegExp) =>
  expect.objectContaining({ code: 'failoverAtRisk', place: MIRROR, cause: expect.stringMatching(cause) });

/** West is a mirror, and both clusters have a backlog of 10 messages. */
function onMirror(title: string, script: (stage: Stage) => Promise<void>): void {
  story(title, ACTIVE, async (stage) => {
    await stage.east.consume(10, () => wait(30));
    await stage.east.send(10);
    expect([stage.problems(), stage.lines()]).toMatchObject([[], [{ state: 'mirror' }]]);
    await script(stage);
  });
}

/** Makes the statistics of the topic look as if the broker of its segment did not answer. */
function hideSegment(broker: Broker): void {
  const serve = broker.serve.bind(broker);
  broker.serve = (request, process, answer) =>
    serve(request, process, (given) =>
      answer(
        given && request.url.pathname.endsWith(`${TOPIC}/stats`)
          ? { ...given, text: given.text.replaceAll('ownerBroker', 'unknown') }
          : given,
      ),
    );
}

/** Looks each second, and returns all problems and failures that the status has shown. */
async function complaintsWithin(seconds: number, { problems, lines }: Stage) {
  const seen = new Set<string>();
  for (let second = 0; second < seconds; second++) {
    await wait(1);
    for (const { cause } of problems() ?? []) seen.add(cause);
    for (const { failure } of lines() ?? []) if (failure !== undefined) seen.add(failure);
  }
  return [...seen];
}

onMirror('a mirror warns within 70 s if the statistics for its quota keep failing', async (stage) => {
  const { west, problems } = stage;
  west.setQuota(0.5);
  await wait(35);
  west.broker.failingPaths.add(SEGMENT_STATISTICS);
  await wait(70);
  expect(problems()).toEqual([atRisk(/quota on west cannot be watched: west, segment 0: .*too busy/)]);
  expect(problems()?.[0]).not.toHaveProperty('afterMs');
  west.broker.failingPaths.clear();
  await wait(30);
  expect(problems()).toEqual([]);
});

onMirror('a mirror is still synced while the statistics for its quota fail', async ({ east, west, lines }) => {
  west.setQuota(0.5);
  west.broker.failingPaths.add(SEGMENT_STATISTICS);
  await wait(60);
  expect(lines()).toMatchObject([{ state: 'mirror', readFailure: expect.any(String) }]);
  await east.consume(10);
  expect(west.backlog()).toBe(0);
});

onMirror('statistics that fail for 20 s during a split raise nothing', async (stage) => {
  const { west, lines } = stage;
  west.setQuota(0.5);
  west.broker.failingPaths.add(SEGMENT_STATISTICS);
  for (let second = 0; second < 60 && lines()?.[0]?.readFailure === undefined; second++) await wait(1);
  expect(lines()?.[0]?.readFailure).toContain('too busy');
  west.broker.controller.change(TOPIC, { type: 'split', segmentIds: [0] }, () => undefined);
  expect(await complaintsWithin(19, stage)).toEqual([]);
  west.broker.failingPaths.clear();
  expect(await complaintsWithin(60, stage)).toEqual([]);
  expect(west.broker.disk.scalables.get(TOPIC)?.segments.size).toBe(3);
});

story(
  'a standby that waits also names a quota that cannot be watched',
  { ...ACTIVE, isPrepared: true },
  async (stage) => {
    stage.west.broker.failingPaths.add(`/admin/v2/namespaces/${NAMESPACE}`);
    await wait(100);
    expect(stage.problems()).toContainEqual(atRisk(/^syncing waits .*; the backlog quota on west cannot be watched/));
  },
);

onMirror('the alert of a quota stays while the policies of the standby cannot be read', async (stage) => {
  const { west, problems } = stage;
  west.setQuota(0.9);
  await wait(60);
  west.broker.failingPaths.add(`/admin/v2/namespaces/${NAMESPACE}`);
  await wait(100);
  expect(problems()).toContainEqual(expect.objectContaining({ code: 'standbyNearQuota' }));
  expect(problems()).toContainEqual(atRisk(/cannot be watched: the limits of /));
});

onMirror('a mirror with a quota warns if the standby does not report a segment', async ({ west, problems }) => {
  west.setQuota(0.5);
  hideSegment(west.broker);
  await wait(90);
  expect(problems()).toContainEqual(atRisk(/cannot be watched: west does not report segment 0/));
});

onMirror('a mirror warns if its backlog cannot be compared with the active one', async ({ west, problems }) => {
  hideSegment(west.broker);
  await wait(60);
  expect(problems()).toContainEqual(atRisk(/would miss or skip: west does not report segment 0/));
});

onMirror('a topic warns if a new subscription on the active cluster cannot be examined', async (stage) => {
  const { controller, disk, failingPaths } = stage.east.broker;
  failingPaths.add(SEGMENT_STATISTICS);
  controller.subscribe(TOPIC, disk.scalables.get(TOPIC) as Scalable, 'billing', 'QUEUE');
  const ignore = () => undefined;
  const consumer = { clientVersion: 'Java', address: 'billing', permits: 0 };
  const events = { onEntry: ignore, onEndOfTopic: ignore, onClosed: ignore };
  for (const segment of controller.segmentsOf(TOPIC))
    segment.subscriptions.get('billing')?.add({ ...consumer, ...events }, 'Shared');
  await wait(90);
  expect(stage.problems()).toEqual([atRisk(/subscriptions of east cannot be listed, so some may not be covered/)]);
});

onMirror('a direction warns if its pin cannot be advanced for 3 minutes', async ({ east, west, problems }) => {
  // An idle topic needs no pin.
  const publishFor = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 10) await east.send(1, { seconds: 10 });
  };
  await publishFor(10);
  const pin = west.broker.controller.segmentsOf(TOPIC)[0]?.subscriptions.get('isthmus.pin.east');
  if (pin === undefined) throw new Error('west has no pin');
  const acknowledge = pin.acknowledgeUpTo.bind(pin);
  pin.acknowledgeUpTo = () => 'the cursor is broken';
  await publishFor(150);
  expect(problems()).toEqual([]);
  await publishFor(120);
  const cause = expect.stringMatching(/^west keeps replicated entries.*the cursor is broken/);
  expect(problems()).toMatchObject([{ code: 'progressNotStored', place: { from: 'east', to: 'west' }, cause }]);
  pin.acknowledgeUpTo = acknowledge;
  await publishFor(30);
  expect(problems()).toEqual([]);
});

onMirror('a direction is not green if its check for a restore fails for 3 minutes', async ({ east, problems }) => {
  const publishFor = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 10) await east.send(1, { seconds: 10 });
  };
  await publishFor(20);
  const { run } = StepBackCheck.prototype;
  const check = vi.spyOn(StepBackCheck.prototype, 'run').mockImplementation(function (
    this: StepBackCheck,
    withRemote,
    ...rest
  ) {
    return withRemote ? Promise.reject(new Error('too many consumers')) : run.call(this, withRemote, ...rest);
  });
  onTestFinished(() => check.mockRestore());
  await publishFor(150);
  expect(problems()).toEqual([]);
  await publishFor(120);
  const cause = expect.stringMatching(/^a restore of .* would go unnoticed.*too many consumers/);
  expect(problems()).toMatchObject(['west', 'east'].map((from) => ({ code: 'lagUnknown', place: { from }, cause })));
  check.mockRestore();
  await publishFor(30);
  expect(problems()).toEqual([]);
});

onMirror('a cluster warns if the replication policy of its state namespace keeps failing', async (stage) => {
  const { west, problems } = stage;
  west.broker.failingPaths.add('/admin/v2/namespaces/public/isthmus/replication');
  await stage.restart(ACTIVE);
  await wait(40);
  expect(problems()).toEqual([]);
  await wait(60);
  const cause = expect.stringMatching(/not known whether Pulsar replicates the state namespace: .*too busy/);
  expect(problems()).toMatchObject([{ code: 'stateNotPrepared', place: { cluster: 'west' }, cause }]);
  west.broker.failingPaths.clear();
  await wait(45);
  expect(problems()).toEqual([]);
});
