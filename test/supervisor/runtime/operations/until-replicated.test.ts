import { createReplicator } from 'isthmus';
import { splitSegment } from 'isthmus/core';
import { expect, it } from 'vitest';
import { watched } from '../../../../src/testing/suite/index.js';
import { supervise, TestCluster } from '../supervisor/stage.js';

const ONE_WAY = { topics: { orders: { directions: [['a', 'b']] } } } as const;

it('untilReplicated, called right after the start, resolves when the destination has the messages', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b', 4)];
  for (let i = 0; i < 3; i++) a.write('orders');
  const { supervisor, advance } = supervise([a.ports(), b.ports()], { topics: { orders: {} } });
  const copies = supervisor.untilReplicated('orders').then(() => b.copies('orders'));
  await advance(100);
  expect(await copies).toBe(3);
});

it('untilReplicated waits while a direction is paused, and a producer that never stops does not hold it up', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  const { supervisor, advance } = supervise([a.ports(), b.ports()], ONE_WAY);
  await advance();
  const direction = supervisor.topic('orders')?.direction('a', 'b');
  direction?.pause();
  a.write('orders');
  const wait = watched(supervisor.untilReplicated('orders'));
  await advance(5_000);
  expect(wait.isSettled()).toBe(false);
  direction?.resume();
  for (let i = 0; i < 50 && !wait.isSettled(); i++) {
    a.write('orders');
    await advance(10);
  }
  expect(wait.isSettled()).toBe(true);
  await wait.promise;
});

it('untilReplicated works in a process that does not lead, and so does not replicate', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  a.write('orders');
  const standby = supervise([a.ports({ lead: () => new Promise(() => undefined) }), b.ports()], ONE_WAY);
  const wait = watched(standby.supervisor.untilReplicated('orders'));
  await standby.advance(5_000);
  expect(wait.isSettled()).toBe(false);
  await supervise([a.ports(), b.ports()], ONE_WAY).advance(3_000);
  await standby.advance();
  await wait.promise;
  expect(b.copies('orders')).toBe(1);
});

it('untilReplicated rejects for a direction that is not replicated, when its signal aborts, and when the supervisor stops', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  const { supervisor, advance } = supervise([a.ports(), b.ports()], ONE_WAY);
  await expect(supervisor.untilReplicated('bills')).rejects.toThrow('"bills": this supervisor does not replicate it');
  await expect(supervisor.untilReplicated('orders', { from: 'b' })).rejects.toThrow('does not replicate it from b');
  await advance();
  supervisor.topic('orders')?.direction('a', 'b')?.pause();
  a.write('orders');
  const signal = AbortSignal.abort(new Error('too late'));
  await expect(supervisor.untilReplicated('orders', { signal })).rejects.toThrow('too late');
  const wait = expect(supervisor.untilReplicated('orders')).rejects.toMatchObject({ code: 'invalidState' });
  void supervisor.stop();
  await advance();
  await wait;
});

it('untilReplicated of a replicator covers the segments of a split that has just happened', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  const [east, west] = [a.topic('orders'), b.topic('orders')];
  const ports = { source: east.source('b'), remote: west.remote('a'), cursors: east.cursors('b') };
  const replicator = createReplicator(ports, { codecs: {} });
  replicator.start();
  await replicator.untilReplicated();
  east.change((layout) => splitSegment(layout, 0, { nowMs: 2 }));
  a.write('orders');
  await replicator.untilReplicated();
  expect(b.copies('orders')).toBe(1);
  await replicator.stop();
  await expect(replicator.untilReplicated()).rejects.toMatchObject({ code: 'invalidState' });
});
