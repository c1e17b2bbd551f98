/** What a first start and a layout change cost with 10 and with 100 sealed segments. */
import { describe, expect, it } from 'vitest';
import { OldTopicStage, type StageOptions } from './old-topic-stage.js';

const MESSAGES = 2;
/** Ten times the sealed segments may cost this many times as much. The square would be 100. */
const LINEAR = 12;

async function costsOf(remote: StageOptions['remote'], sealed: { source: number; remote: number }) {
  const stage = new OldTopicStage({ remote });
  stage.age(stage.source, sealed.source, MESSAGES);
  stage.age(stage.remote, sealed.remote, sealed.remote === 0 ? 0 : MESSAGES);
  const ownEntries = [...stage.remote.layout.segments.keys()].flatMap((id) => stage.remote.entries(id)).length;
  const firstStart = await stage.measure(() => {
    stage.start();
    return stage.replicated();
  });
  const layoutChange = await stage.measure(async () => {
    for (const topic of [stage.source, stage.remote]) {
      stage.reshape(topic);
      await stage.timeline.advance(200);
      stage.write(stage.source, 1);
      await stage.replicated();
    }
  });
  expect(stage.copies).toEqual(stage.all);
  return { firstStart, layoutChange, ownEntries };
}

type Costs = Awaited<ReturnType<typeof costsOf>>['firstStart'];

function expectLinear(few: Costs, many: Costs): void {
  for (const name of ['calls', 'bytesSent', 'cursorBytes'] as const)
    expect(many[name], name).toBeLessThanOrEqual(LINEAR * few[name]);
}

describe.each(['window', 'readBack', 'resting'] as const)('with a remote of the kind %s', (remote) => {
  it('a first start into an empty remote is linear in the sealed segments of the source, and reads no copy back', async () => {
    const few = await costsOf(remote, { source: 10, remote: 0 });
    const many = await costsOf(remote, { source: 100, remote: 0 });
    expectLinear(few.firstStart, many.firstStart);
    expect(many.firstStart.bytesRead).toBeLessThan(many.firstStart.bytesSent / 100);
  });

  it('a first start and a layout change are linear in the sealed segments of the remote, which are read once', async () => {
    const few = await costsOf(remote, { source: 3, remote: 10 });
    const many = await costsOf(remote, { source: 3, remote: 100 });
    expectLinear(few.firstStart, many.firstStart);
    expectLinear(few.layoutChange, many.layoutChange);
    // The extra entry is the first barrier.
    expect(many.firstStart.entriesRead).toBeLessThanOrEqual(many.ownEntries + 1);
    expect(many.layoutChange.entriesRead).toBe(0);
  });
});

// With other remotes, each source segment needs a watermark or a checkpoint of each remote segment that overlaps it.
it('with a pin that can be released, a first start and a layout change are linear although both topics are old', async () => {
  const few = await costsOf('resting', { source: 10, remote: 10 });
  const many = await costsOf('resting', { source: 100, remote: 100 });
  expectLinear(few.firstStart, many.firstStart);
  expectLinear(few.layoutChange, many.layoutChange);
  expect(many.firstStart.entriesRead).toBeLessThanOrEqual(many.ownEntries + 1);
});

it('with dedup windows, a first start asks a sealed segment at most twice for each source segment that overlaps it', async () => {
  const stage = new OldTopicStage({ remote: 'window' });
  for (const topic of [stage.source, stage.remote]) stage.age(topic, 30, MESSAGES);
  const sealed = [...stage.remote.layout.segments.values()].filter(({ state }) => state === 'sealed');
  const questions = new Map<string, number>();
  stage.start({
    remote: (port) => ({
      ...port,
      watermark(source, segmentId) {
        const pair = `${source.segmentId} ${segmentId}`;
        if (sealed.some((one) => one.segmentId === segmentId)) questions.set(pair, (questions.get(pair) ?? 0) + 1);
        return port.watermark(source, segmentId);
      },
    }),
  });
  await stage.replicated();
  expect(stage.copies).toEqual(stage.all);
  // One question comes before the first send. A check for restores can come before that.
  expect(questions.size).toBeGreaterThan(0);
  expect(Math.max(...questions.values())).toBeLessThanOrEqual(2);
});

it('several first segments of the source share one read of the messages of the remote', async () => {
  const stage = new OldTopicStage({ remote: 'resting', segments: 8 });
  stage.write(stage.source, MESSAGES);
  stage.write(stage.remote, 1_000);
  stage.start();
  await stage.replicated();
  expect(stage.copies).toEqual(stage.all);
  expect(stage.costs.entriesRead).toBeLessThan(1_200);
});

it('a start at the end of an old source reads none of the messages of the remote', async () => {
  const stage = new OldTopicStage({ remote: 'resting' });
  stage.age(stage.source, 10, MESSAGES);
  stage.age(stage.remote, 10, MESSAGES);
  stage.start({ startAt: 'latest' });
  await stage.replicated();
  await stage.timeline.advance(2_000);
  expect([stage.copies, stage.costs.entriesRead]).toEqual([[], 0]);
});

it('a topic that was young at its first start reads nothing back at its first layout change', async () => {
  const stage = new OldTopicStage({ remote: 'resting', segments: 3 });
  stage.write(stage.source, MESSAGES);
  stage.start();
  await stage.replicated();
  const { entriesRead } = await stage.measure(async () => {
    for (const topic of [stage.source, stage.remote]) stage.reshape(topic);
    await stage.timeline.advance(200);
    stage.write(stage.source, MESSAGES);
    await stage.replicated();
  });
  expect([stage.copies, entriesRead]).toEqual([stage.all, 0]);
});
