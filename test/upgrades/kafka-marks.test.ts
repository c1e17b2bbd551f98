/** Judges Kafka topics by the `kafka:` windows of a release. test/fixtures/releases/write-kafka-marks.mjs wrote them. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { RELEASES } from '../../scripts/releases.js';
import { settingsOf } from '../../src/forwarding/kafka/decide/options.js';
import { IdentityCheck } from '../../src/forwarding/kafka/identity-check.js';
import { newReporter, newStore } from '../forwarding/kafka/store.js';
import { KAFKA_TOPICS } from './sample-values.js';

const { original, mirror } = KAFKA_TOPICS;
const recreated = { ...original, topicId: '16fd2706-8baf-433b-82eb-8c7fada847da' };
const offsets = { restartAt: { [`${mirror.topicId}/0`]: 5 } };
const takeover = { from: { 0: 400 } };

describe.each(RELEASES.slice(10))('with the marks of release %s', (release) => {
  const file = new URL(`../fixtures/releases/${release}/kafka-marks.json`, import.meta.url);
  const samples: Record<string, Record<string, string>> = JSON.parse(readFileSync(file, 'utf8'));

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
    await windows.raise(new Map(Object.entries(samples[story] ?? {}).map(([name, mark]) => [name, BigInt(mark)])));
    const { reports, reporter } = newReporter();
    const options = { topic: 'orders', client: { bootstrapBrokers: ['127.0.0.1'] }, onError: () => undefined };
    const identity = new IdentityCheck(settingsOf({ ...options, ...given }, 0), async () => true, reporter);

    await identity.check(layout, windows);

    expect([identity.hasPassed(layout), ...reports.map(({ code }) => code)]).toEqual(outcome);
  });
});
