import { expect, it } from 'vitest';
import { createLayout, joinBuffers, writeEntry } from '../../../src/core/index.js';
import { type PulsarAdmin, TopicCounter } from '../../../src/pulsar/adapter/index.js';
import { ModelBroker } from './model-broker.js';

const TOPIC = 'public/default/orders';
const TWO = createLayout({ segments: 2, nowMs: 0 });
const SEGMENTS = ['0000-7fff-0', '8000-ffff-1'].map((name) => `segment://${TOPIC}/${name}`);
const MESSAGE = joinBuffers(writeEntry([{ payload: new Uint8Array(1) }], { producerName: 'app', publishTimeMs: 0 }));

it('TopicCounter keeps the entry and message counts of a segment after the segment is deleted', async () => {
  const broker = new ModelBroker();
  for (const segment of SEGMENTS) broker.create(segment);
  let layout = TWO;
  const admin: Partial<PulsarAdmin> = { layout: async () => ({ type: 'ok', value: layout }) };
  const counter = new TopicCounter({ client: broker.client(), admin: admin as PulsarAdmin, topic: TOPIC }, 'count');
  const { signal } = new AbortController();
  await counter.contents(signal);
  for (const segment of SEGMENTS) broker.append(segment, MESSAGE);
  await counter.contents(signal);
  layout = { ...TWO, segments: new Map([...TWO.segments].slice(0, 1)) };
  expect((await counter.contents(signal)).size).toBe(1);
  expect(counter.counts().get(1)).toEqual({ entries: 1, messages: 1 });
  await counter.close();
});
