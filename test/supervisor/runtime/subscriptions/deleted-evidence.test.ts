import { createLayout, writeEntry } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { deletedAt } from '../../../../src/supervisor/core/replication/index.js';

it('a source that has an entry at a position which was deleted has gone back in time', async () => {
  const topic = new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 1, nowMs: 0 }) });
  topic.append(0, writeEntry([{ payload: new Uint8Array(1) }], { producerName: 'app', publishTimeMs: 1 }));
  const answers = topic.entries(0).map(({ position }) => topic.source('b').holds?.(0, deletedAt(position)));
  expect(await Promise.all(answers)).toEqual([false]);
});
