/** Judges Kafka topics by the `kafka:` windows of a release. test/fixtures/releases/write-kafka-marks.mjs wrote them. */
import { readFileSync } from 'node:fs';
import { describe, expect, it, vi } from 'vitest';
import { RELEASES, type Release } from '../../scripts/releases.js';
import { settingsOf } from '../../src/forwarding/kafka/decide/options.js';
import { IdentityCheck } from '../../src/forwarding/kafka/identity-check.js';
import { windowsOf } from '../../src/forwarding/kafka/windows.js';
import { MINUTE_MS, pass, Stage } from '../forwarding/kafka/stage.js';
import { newReporter, newStore } from '../forwarding/kafka/store.js';
import { KAFKA_TIMES, KAFKA_TOPICS } from './sample-values.js';

const { original, mirror } = KAFKA_TOPICS;
const recreated = { ...original, topicId: '16fd2706-8baf-433b-82eb-8c7fada847da' };
const offsets = { restartAt: { [`${mirror.topicId}/0`]: 5 } };
const takeover = { from: { 0: 400 } };

const options = { topic: 'orders', client: { bootstrapBrokers: ['127.0.0.1'] }, onError: () => undefined };

function marksOf(release: Release, story: string): Map<string, bigint> {
  const file = new URL(`../fixtures/releases/${release}/kafka-marks.json`, import.meta.url);
  const marks: Record<string, string> = JSON.parse(readFileSync(file, 'utf8'))[story];
  return new Map(Object.entries(marks).map(([name, mark]) => [name, BigInt(mark)]));
}

describe.each(RELEASES.slice(10))('with the marks of release %s', (release) => {
  it.each([
    ['the copied topic continues', 'begun', original, {}, [true]],
    ['a recreated topic is copied and reported', 'begun', recreated, {}, [true, 'recreated']],
    ['a topic that was taken over continues', 'begun', original, takeover, [true]],
    ['a topic that began at a time continues', 'begun', original, { from: new Date(0) }, [true]],
    ['a recreated topic stops at the offsets of a takeover', 'begun', recreated, takeover, [false, 'recreated']],
    ['a mirror stops', 'begun', mirror, {}, [false, 'otherCluster']],
    ['a migrated topic continues with its offsets', 'moved', mirror, offsets, [true]],
    ['a migrated topic stops without its offsets', 'moved', mirror, {}, [false, 'otherCluster']],
  ])('%s', async (_, story, layout, given, outcome) => {
    const { windows } = newStore();
    await windows.raise(marksOf(release, story));
    const { reports, reporter } = newReporter();
    const identity = new IdentityCheck(settingsOf({ ...options, ...given }, 0), async () => true, reporter);

    await identity.check(layout, windows);

    expect([identity.hasPassed(layout), ...reports.map(({ code }) => code)]).toEqual(outcome);
  });
});

describe.each(RELEASES.slice(13))('with the times that release %s has marked', (release) => {
  it('a later process knows the first time of from, and the time of the first start', async () => {
    const { windows } = newStore();
    await windows.raise(marksOf(release, 'timed'));
    const settings = settingsOf({ ...options, from: new Date() }, Date.now());
    const identity = new IdentityCheck(settings, async () => true, newReporter().reporter);

    await identity.check(original, windows);

    expect(identity.times).toEqual(KAFKA_TIMES);
  });

  it('a copy that gives the present time as from stores the records since the first time, and no earlier one', async () => {
    const stage = new Stage();
    vi.setSystemTime(KAFKA_TIMES.fromTimeMs + 60 * MINUTE_MS);
    stage.topicId = original.topicId;
    stage.log().append(50, 'plain', KAFKA_TIMES.fromTimeMs - 1);
    stage.log().append(100, 'plain', KAFKA_TIMES.fromTimeMs);
    await windowsOf(stage.destination, new AbortController().signal).raise(marksOf(release, 'timed'));

    const { reports } = stage.copy({}, stage.open({ from: new Date() }));
    await pass(MINUTE_MS);

    expect(stage.records).toHaveLength(100);
    expect(reports).toEqual([]);
  });
});
