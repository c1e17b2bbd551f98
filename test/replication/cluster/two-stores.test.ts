import { describe, expect, it, onTestFinished } from 'vitest';
import { Twins } from '../../../src/replication/cluster/receiver/twins.js';
import { replicateCluster } from '../../../src/replication/index.js';
import { MemoryStore } from './memory-store.js';
import { MINUTE, SECOND } from './operator-stage.js';
import { FORMAT, newStage } from './stage.js';

/** The topics and lives of the requests in one second. */
type Heard = (second: number) => readonly (readonly [topic: string, life: string])[];

function reportsInAnHour(heard: Heard, twins = new Twins()): number {
  let reports = 0;
  for (let second = 0; second < 3_600; second++) {
    for (const [name, life] of heard(second)) if (twins.take({ name, generation: 0 }, life, second * SECOND)) reports++;
  }
  return reports;
}

function inOneTopic(livesAt: (second: number) => readonly string[]): Heard {
  return (second) => livesAt(second).map((life) => ['t', life]);
}

describe('the watch for two stores with one name', () => {
  it.each<[string, Heard]>([
    ['two stores keep sending', inOneTopic(() => ['a', 'b'])],
    ['three stores keep sending', inOneTopic(() => ['a', 'b', 'c'])],
    [
      'two stores ask about 10,000 topics in turn',
      (second) =>
        Array.from({ length: 50 }, (_, i) => {
          const life = i % 2 === 0 ? 'a' : 'b';
          const turn = second * 25 + (i >> 1) + (life === 'a' ? 0 : 3_000);
          return [`t${turn % 10_000}`, life];
        }),
    ],
  ])('reports every ten minutes if %s', (_, heard) => {
    const reports = reportsInAnHour(heard);
    expect(reports).toBeGreaterThanOrEqual(4);
    expect(reports).toBeLessThanOrEqual(6);
  });

  it.each<[string, Heard]>([
    ['the life changes every five seconds', inOneTopic((second) => [`l${Math.floor(second / 5)}`])],
    [
      'a second sender reads each new life three minutes late',
      inOneTopic((second) => [`l${Math.floor(second / 600)}`, `l${Math.floor(Math.max(0, second - 180) / 600)}`]),
    ],
    ['a request is ten minutes late', inOneTopic((second) => [second < 100 || second === 700 ? 'old' : 'new'])],
    ['a late request is the only sign of a life', inOneTopic((second) => [second === 700 ? 'old' : 'new'])],
    ['each shard has its own life', () => ['a', 'b'].map((shard) => [`topic of ${shard}`, shard])],
  ])('reports nothing if %s', (_, heard) => {
    expect(reportsInAnHour(heard)).toBe(0);
  });

  it('watches only 64 of the topics that come and go, and still finds a later clone', () => {
    const twins = new Twins();
    const lasting = inOneTopic((second) => (second < 1_000 ? [] : ['a', 'b']));
    const reports = reportsInAnHour((second) => [...lasting(second), [`t${second}`, 'a']], twins);
    expect(twins.watchedTopics).toBe(64);
    expect(reports).toBeGreaterThan(0);
  });
});

describe('a cluster that receives from two processes with one name', () => {
  async function eastWithTopic() {
    const stage = newStage(['east', 'west'], { hasLives: true });
    const { east, time, pass } = stage;
    east.start();
    east.produce(east.create('orders').name, 'a');
    await pass(5 * SECOND);

    function startOn(store: MemoryStore<string>): AbortController {
      const stop = new AbortController();
      onTestFinished(() => stop.abort());
      const host = { wait: time.wait, now: () => time.nowMs, signal: stop.signal, onError() {} };
      replicateCluster(store, { west: east.peer('west') }, { ...host, cluster: 'east', format: FORMAT });
      return stop;
    }

    function startClone(): AbortController {
      const clone = new MemoryStore<string>({ hasLives: true, now: () => time.nowMs });
      clone.restore(east.store.snapshot());
      return startOn(clone);
    }
    return { ...stage, startOn, startClone };
  }

  it('reports a clone that takes no writes, and is unhealthy until ten minutes after its end', async () => {
    const { west, pass, startClone } = await eastWithTopic();
    west.start();
    const clone = startClone();
    await pass(5 * MINUTE);
    expect(west.reports).toMatchObject([{ code: 'twoStores', peer: 'east', topic: 'orders' }]);
    const problems = [expect.stringContaining('Two stores send as "east"')];
    expect(west.replication.status()).toMatchObject({ health: 'unhealthy', problems });
    clone.abort();
    await pass(10 * MINUTE + 5 * SECOND);
    expect(west.replication.status().health).toBe('healthy');
  });

  it('shows a clone in the status of createReceiver', async () => {
    const { west, pass, startClone } = await eastWithTopic();
    startClone();
    await pass(5 * MINUTE);
    expect(west.receiver.status().senders).toMatchObject([{ sender: 'east', hasTwoStores: true }]);
  });

  it('shows nothing if both send from one store, which begins a new life twice', async () => {
    const { east, west, pass, startOn } = await eastWithTopic();
    startOn(east.store);
    for (let life = 0; life < 2; life++) {
      east.store.beginLife();
      east.produce('orders', `b${life}`);
      await pass(5 * MINUTE);
      expect(west.receiver.status().senders).toMatchObject([{ storedCopies: 2 + life, hasTwoStores: false }]);
    }
  });
});
