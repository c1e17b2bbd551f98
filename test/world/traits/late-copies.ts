/** The traits that a repair meets: old entries after younger ones, and the policies that refuse a send. */
import { type Classic, onBothVersions } from './classic.js';
import { FIRST, type Lab } from './lab.js';

const MINUTE_MS = 60_000;
const AVRO = 4;

/** Stores one entry for each age in minutes, with that age as its text. */
async function writeAged({ lab, topic }: Classic, ages: readonly number[], key?: string): Promise<void> {
  const { send, close } = await lab.producer({ topic });
  for (const age of ages) await send(String(age), { publishTimeMs: Date.now() - age * MINUTE_MS, ...(key && { key }) });
  await close();
}

/** Runs `act` on a backlog that ends with an old entry, and again when many young ones follow it. */
function withLateEntry(act: (topic: Classic) => Promise<number>) {
  return onBothVersions(async (topic, lab) => {
    await topic.create('s');
    for (const ages of [
      [60, 1, 1, 1, 50],
      [40, 1, 30, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1],
    ]) {
      await writeAged(topic, ages);
      const status = await act(topic);
      await lab.pause();
      lab.see(`after the ages ${ages}`, { status, backlog: await topic.backlog('s') });
    }
  });
}

export const LATE_COPY_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  'a late entry makes younger ones expire': withLateEntry((topic) =>
    topic.call('POST', 'subscription/s/expireMessages/600'),
  ),

  'a late entry makes a seek by time pass over younger ones': withLateEntry((topic) =>
    topic.call('POST', `subscription/s/resetcursor/${Date.now() - 10 * MINUTE_MS}`),
  ),

  'a late entry replaces a younger value of its key in a compaction': onBothVersions(async (topic, lab) => {
    await topic.create('s');
    await writeAged(topic, [1, 50], 'key');
    await topic.call('PUT', 'compaction');
    await lab.until('the compaction', async () => (await topic.get('compaction')).status === 'SUCCESS');
    const reader = await lab.consumer(
      { subscription: 'r', durable: false, from: FIRST, readCompacted: true },
      topic.topic,
    );
    reader.flow(10);
    await lab.pause();
    lab.see('a reader', reader.events);
  }),

  'a late entry does not age a backlog for a quota': onBothVersions(async (topic, lab) => {
    await topic.create('s');
    const quota = { limitSize: -1, limitTime: 600, policy: 'consumer_backlog_eviction' };
    await topic.setPolicy('backlogQuota?backlogQuotaType=message_age', quota);
    await writeAged(topic, [50, 1]);
    await topic.reload();
    await lab.pause(15_000);
    lab.see('the backlog', await topic.backlog('s'));
  }),

  'a late schema becomes the latest, unless the topic has it': onBothVersions(async (topic, lab) => {
    await topic.setPolicy('retention', { retentionTimeInMinutes: 60, retentionSizeInMB: 10 });
    await topic.create('s');
    for (const name of ['newer', 'older', 'newer']) {
      const fields = [{ name, type: 'string', default: '' }];
      const data = Buffer.from(JSON.stringify({ type: 'record', name: 'Order', fields }));
      const { type } = await lab.client.getOrCreateSchema(topic.topic, { name: 'c', type: AVRO, data, properties: [] });
      const latest = await lab.client.getSchema(topic.topic);
      const text = latest.type === 'found' ? Buffer.from(latest.schema.data).toString() : '';
      lab.see(name, [type, /newer|older/.exec(text)?.[0]]);
    }
  }),

  'a late entry can be refused for its size, delay or lack of encryption': onBothVersions(async (topic, lab) => {
    await topic.create('s');
    await topic.call('POST', 'maxMessageSize', 500);
    await topic.setPolicy('delayedDelivery', { active: true, tickTime: 1_000, maxDeliveryDelayInMillis: MINUTE_MS });
    await lab.pause(5_000);
    const { send, errors } = await lab.producer({ topic: topic.topic, encrypted: true });
    const attempt = async (what: string, ...entry: Parameters<typeof send>) =>
      lab.see(what, (await send(...entry)) ? 'stored' : `error ${errors.at(-1)}`);
    const [large, chunk] = ['x'.repeat(1_000), { uuid: 'u', chunkId: 0, numChunks: 2, totalSize: 2_000 }];
    await attempt('large', large);
    await attempt('a chunk without its flag', large, { chunk });
    await attempt('a chunk', large, { chunk, isChunk: true });
    await attempt('due, after a long delay', 'x', {
      publishTimeMs: Date.now() - 9 * MINUTE_MS,
      deliverAtMs: Date.now(),
    });
    await attempt('small', 'x');
    await topic.setPolicy('encryptionRequired', true);
    const later = await lab.producer({ topic: topic.topic, encrypted: true });
    const encryptionKeys = [{ key: 'k', value: Uint8Array.of(1) }];
    const stored = [await later.send('x'), await later.send('x', { encryptionKeys })];
    lab.see('plain and encrypted', [stored.map(Boolean), later.errors]);
  }),

  'a late producer is refused at the limit of producers, also a fence': onBothVersions(async (topic, lab) => {
    await topic.setPolicy('maxProducersPerTopic', 1);
    await topic.create('s');
    for (const access of ['shared', 'shared', 'exclusiveWithFencing'] as const)
      lab.see(access, (await lab.producer({ topic: topic.topic, access })).events);
  }),
};
