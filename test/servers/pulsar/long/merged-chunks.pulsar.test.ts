/** Chunked messages of 16 segments or partitions meet in one segment of a scalable topic. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { isCaughtUp } from '../../../../scripts/real-brokers/replicator.js';
import { CHECK, subscribeCheck } from '../../../../scripts/real-brokers/rest.js';
import { Judge, numbered } from '../judge/index.js';
import { expectCall, startMoves } from '../move-stage.js';
import { FORTH, settle } from '../scenario.js';
import { Stage } from '../stage.js';

const judge = new Judge();
let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterEach(() => stage.clear());
afterAll(() => Promise.all([judge.close(), stage?.close()]));

const COUNT = 320;

async function hashesOn(side: Stage['a'], topic: string): Promise<(string | undefined)[]> {
  const consumer = await side.java.queueConsumer(`topic://${topic}`, CHECK);
  const { messages } = await consumer.read({ count: COUNT, quietMs: 20_000 });
  await consumer.close();
  return messages.map(({ hash }) => hash).sort();
}

it('chunked messages are replicated whole from 16 segments into 1, also if the process is killed', async () => {
  const topic = await stage.topic('merged-chunks', [16, 1]);
  const producer = await stage.a.java.producer(`topic://${topic}`, { chunkBytes: 10_240 });
  await producer.generate({ count: COUNT, seed: 1, minBytes: 50_000, maxBytes: 50_000, compressible: false });
  const replicator = await stage.replicate(topic, { defaults: { ...FORTH.defaults, convergeLayouts: false } });
  await replicator.until('it copies', ({ topics }) => (topics[0]?.directions[0]?.counters.verbatimEntries ?? 0) > 0);
  await replicator.kill();
  await replicator.restart();
  await settle(stage, topic, replicator);

  const [here, there] = await Promise.all([hashesOn(stage.a, topic), hashesOn(stage.b, topic)]);
  expect(here).toHaveLength(COUNT);
  expect(there).toEqual(here);
});

it('chunked messages are moved whole from 16 partitions into 1 segment', async () => {
  const name = `chunks-${Date.now().toString(36)}`;
  const [source, destination] = [stage.a, stage.b].map(({ broker }) =>
    judge.application('java', { cluster: broker, namespace: 'public/default' }),
  );
  if (source === undefined || destination === undefined) throw new Error('two clusters are needed');
  const topic = source.nameOf(name);
  await source.create(name, 16, ['app']);
  const messages = numbered(0, COUNT, 80).map((message) => ({ ...message, bytes: 30_000 }));
  await source.send(name, messages, { chunkBytes: 10_240 });
  const isthmus = await startMoves(
    source,
    destination,
    { [name]: { segments: 1 } },
    { stateNamespace: `public/${name}` },
  );
  await isthmus.until('all is copied', isCaughtUp);
  await subscribeCheck(stage.b.broker, topic);

  await expectCall(isthmus, `verify ${topic}`, 0, `${3 * COUNT} messages`);
  const sent = await source.consume(name, 'app', { atLeast: COUNT });
  const starts = sent.map(({ value }) => String(value).split('|').at(-1) ?? '').sort();
  expect(await hashesOn(stage.b, topic)).toEqual(starts.map((start) => expect.stringMatching(`^${start}`)));
});
