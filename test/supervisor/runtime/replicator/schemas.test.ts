import { createLayout, createReplicator, type ReplicatorPorts } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { parseEntry } from 'isthmus/core';
import { expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { virtualTime } from '../supervisor/stage.js';

const schemas: ReplicatorPorts['schemas'] = {
  translate: async () => ({ type: 'translated', version: Uint8Array.of(9) }),
};

it.each([
  ['numbers its schemas, an entry with a schema version is held', true, {}, {}, [undefined]],
  ['numbers its schemas, a translator sets the version', true, { schemas }, {}, [undefined, 9]],
  [
    'numbers its schemas, `translateSchemas: false` keeps the version',
    true,
    {},
    { translateSchemas: false },
    [undefined, 1],
  ],
  ['numbers no schemas, the version is kept', false, {}, {}, [undefined, 1]],
])('if the destination %s', async (_, numbersSchemas, morePorts, options, versions) => {
  const topicOn = (cluster: string) => new MemoryTopic({ cluster, layout: createLayout({ segments: 1, nowMs: 1 }) });
  const [a, b] = [topicOn('a'), topicOn('b')];
  for (const schema of [{}, { schemaVersion: Uint8Array.of(1) }]) {
    const outer = { producerName: 'p', publishTimeMs: 1, sequenceId: 0n, ...schema };
    a.append(0, encodeMessage(Buffer.from('m'), { outer }));
  }
  const { timeline, clock } = virtualTime();
  const ports = { source: a.source('b'), remote: { ...b.remote('a'), numbersSchemas }, cursors: a.cursors('b'), clock };
  const replicator = createReplicator({ ...ports, ...morePorts }, { codecs: {}, ...options });
  replicator.start();
  await timeline.advance(3_000);
  expect(b.entries(0).map(({ bytes }) => parseEntry(bytes).metadata.schemaVersion?.[0])).toEqual(versions);
  expect(replicator.status().segments[0]?.held?.reason).toBe(versions.length === 1 ? 'incompatibleSchema' : undefined);
});
