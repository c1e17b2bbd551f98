import { describe, expect, it } from 'vitest';
import { nodesStage } from './nodes-stage.js';

async function withHints() {
  const stage = nodesStage();
  const { east } = stage;
  const listeners = new Set<(topic: string) => void>();
  const watch = (onWrite: (topic: string) => void) => {
    listeners.add(onWrite);
    return () => void listeners.delete(onWrite);
  };
  for (const topic of ['a', 'b']) east.create(topic, 'one');
  east.create('foreign', 'two');
  east.coordinator.nodes.add('two');
  const one = east.start('one', { change: () => ({ watch }) });
  // The regular calls of `changes` and `listTopics` have just been made.
  await stage.pass(5_150);
  const hint = (topic: string) => {
    for (const listener of listeners) listener(topic);
  };
  return { ...stage, one, listeners, hint };
}

describe('a store with watch', () => {
  it('gets a write copied at once', async () => {
    const { east, west, pass, hint } = await withHints();
    east.produce('a', 'x');
    hint('a');
    await pass(20);
    expect(west.store.data('a')).toEqual(['x']);
  });

  it('is asked for its changes at the next tick, because one hint can stand for several topics', async () => {
    const { east, west, pass, hint } = await withHints();
    east.produce('b', 'x');
    hint('foreign');
    await pass(100);
    expect(west.store.data('b')).toEqual(['x']);
  });

  it('gets no more calls at rest after a hint than before it', async () => {
    const { east, pass, hint } = await withHints();
    const asked = async () => {
      east.store.calls.clear();
      await pass(5_000);
      return east.store.calls.get('changes');
    };
    expect(await asked()).toBe(10);
    hint('a');
    expect(await asked()).toBe(11);
    expect(await asked()).toBe(10);
  });

  it('gets no list and no read for the writes to a topic of another node', async () => {
    const { east, pass, hint } = await withHints();
    const topics = new Set<string | undefined>();
    east.store.before = (_, topic) => void topics.add(topic);
    east.store.calls.clear();
    for (let i = 0; i < 50; i++) {
      east.produce('foreign', 'x');
      hint('foreign');
      await pass(100);
    }
    expect(east.store.calls.get('listTopics')).toBe(5);
    expect(topics).not.toContain('foreign');
  });

  it('has no listener after the end', async () => {
    const { one, settle, listeners } = await withHints();
    expect(listeners.size).toBe(1);
    one.stop();
    await settle(one.done);
    expect(listeners.size).toBe(0);
  });

  it('is subscribed to again if watch throws', async () => {
    const { east, pass } = nodesStage();
    let calls = 0;
    const watch = () => {
      if (++calls === 1) throw new Error('no connection');
      return () => undefined;
    };
    east.start('one', { change: () => ({ watch }) });
    await pass(2_000);
    expect([calls, east.codes()]).toEqual([2, ['callFailed']]);
  });
});
