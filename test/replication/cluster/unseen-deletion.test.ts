import { describe, expect, it } from 'vitest';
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

  it('reports the loss of a batch between copies from another cluster, which the sender has passed without a loop', async () => {
    const { east, pass } = newStage(['east', 'west']);
    const appendCopy = () => east.store.transaction('t', (topic) => topic.append(0, ['copy'], 'north'));
    east.create('t');
    east.start();
    east.produce('t', 'old');
    await appendCopy();
    await pass(200_000);
    east.store.trim('t', east.store.produce('t', 'lost'));
    await appendCopy();
    await pass(10_000);

    expect(east.codes()).toEqual(['trimmed']);
  });
});
