import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import { findNews } from '../../../src/replication/cluster/topics/news.js';
import { MemoryStore } from './memory-store.js';
import { newStage } from './stage.js';

describe('a quiet topic whose batch is written and deleted without wake', () => {
  it.each([
    ['no batch remains', false],
    ['only a copy from another cluster remains', true],
  ])('reports the loss when %s', async (_, hasCopy) => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('t');
    east.start();
    east.produce('t', 'old');
    await pass(200_000);
    const lost = east.store.produce('t', 'lost');
    east.store.trim('t', lost);
    if (hasCopy) await east.store.transaction('t', (topic) => topic.append(0, ['copy'], 'north'));
    await pass(10_000);

    expect(west.store.data('t')).toEqual(['old']);
    expect(east.codes()).toEqual(['trimmed']);
  });

  // A pair with only copies gets a loop too, but that loop waits while the store is busy.
  it('has work for a loop, also if the deleted batch lies between copies from another cluster', async () => {
    const store = new MemoryStore<string>();
    const layout = createLayout({ segments: 1, nowMs: 1 });
    const topic = { id: store.create('t', layout), layout };
    const appendCopy = () => store.transaction('t', (rows) => rows.append(0, ['copy'], 'north'));
    const cursor = store.produce('t', 'old');
    const pair = { records: [{ state: 'copying', segment: layout.segments.get(0), progress: { cursor } }] };
    const news = async () => [...(await findNews(store.topic('t'), topic as never, [pair as never])).values()];
    await appendCopy();
    expect(await news()).toEqual(['copies']);

    store.trim('t', store.produce('t', 'lost'));
    await appendCopy();
    expect(await news()).toEqual(['work']);
  });
});
