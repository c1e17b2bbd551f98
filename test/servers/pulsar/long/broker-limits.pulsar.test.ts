/** Tests replication between two brokers that allow different numbers of segments and buckets. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { BOTH, expectEqual, settle, waitFor, write } from '../scenario.js';
import { expectOk, type Side, Stage } from '../stage.js';

const LIMITS = [
  { maxSegments: 64, maxEntryBucketsPerSegment: 64 },
  { maxSegments: 4, maxEntryBucketsPerSegment: 4 },
] as const;

let stage: Stage;
beforeAll(async () => {
  const brokers = await startBrokers(2, (index) => ({
    settings: {
      scalableTopicMaxSegments: LIMITS[index]?.maxSegments ?? 0,
      scalableTopicEntryBucketMaxPerSegment: LIMITS[index]?.maxEntryBucketsPerSegment ?? 0,
    },
  }));
  stage = await Stage.open(brokers);
});
afterAll(() => stage?.close());

it('if one broker allows fewer segments and buckets, the status reports the mismatch, and both clusters still get all messages', async () => {
  const { a, b } = stage;
  const topic = await stage.topic('limits', 2);
  const activeOn = async ({ admin }: Side) => expectOk(await admin.scalableLayout(topic)).active;
  // Retry the split, because isthmus may concurrently replace the segment to adjust its buckets.
  const splitFirst = () =>
    waitFor('broker a splits its first segment', async () => {
      const [first] = await activeOn(a);
      return (await a.admin.split(topic, first?.segmentId ?? -1)).type === 'ok';
    });
  const startsOn = async (side: Side) => (await activeOn(side)).map(({ range }) => range.start).sort((x, y) => x - y);
  const replicator = await stage.replicate(topic);
  const notes = async () =>
    (await replicator.status()).topics[0]?.clusters.find(({ cluster }) => cluster === 'b')?.notes.join('\n') ?? '';
  const writing = [
    write(a, topic, { count: 3_000, seed: 1, ratePerSecond: 150 }),
    write(b, topic, { count: 3_000, seed: 2, ratePerSecond: 150 }),
  ];

  // The configuration does not contain the limits of the brokers, so the program requests more buckets than broker b allows.
  await splitFirst();
  await waitFor('broker a gives a segment eight buckets', async () => {
    const [first] = await activeOn(a);
    return (await a.admin.rebucket(topic, first?.segmentId ?? -1, 8)).type === 'ok';
  });
  await waitFor('the status contains the refusal', async () =>
    /could not be changed: .*bucketCount/.test(await notes()),
  );

  const clusters = stage.sides.map(({ broker: { name, serviceUrl, adminUrl } }, index) => [
    name,
    { serviceUrls: [serviceUrl], adminUrls: [adminUrl], ...LIMITS[index] },
  ]);
  await replicator.kill();
  replicator.configure({ clusters: Object.fromEntries(clusters) });
  await replicator.restart();
  await waitFor('the status names the different limits', async () =>
    /maxSegments is 4 here and 64/.test(await notes()),
  );
  // Cluster `b` mirrors the splits even beyond its broker's segment limit, because that limit applies only to automatic splits.
  for (let segments = 4; segments <= 6; segments++) await splitFirst();
  await waitFor('both clusters have the same six segments', async () => {
    const [own, other] = [await startsOn(a), await startsOn(b)];
    return own.length === 6 && `${own}` === `${other}`;
  });
  expect(await notes()).not.toContain('could not be changed');
  const written = await Promise.all(writing);
  await settle(stage, topic, replicator, BOTH);
  await expectEqual(stage, topic, written, 6_000);
});
