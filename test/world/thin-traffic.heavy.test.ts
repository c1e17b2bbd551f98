/** Many topics with a message a second each, whose cursors share writes. */
import { expect, it } from 'vitest';
import type { SupervisorStatus } from '../../src/index.js';
import { systemClock } from '../../src/platform/index.js';
import { createPulsarClient } from '../../src/pulsar/adapter/index.js';
import { StateFold } from '../../src/pulsar/adapter/state/fold.js';
import { StateLog } from '../../src/pulsar/adapter/state/log.js';
import { serviceUrlOf } from './broker/connection.js';
import { missingOf } from './judges/copies.js';
import { judgeMessages } from './judges/messages.js';
import { Loop, Process } from './machine/loop.js';
import { withSimulatedNode } from './machine/replace-node.js';
import type { Mix } from './plan/mix.js';
import { at, PLAIN, TOPIC } from './plan/plain.js';
import { World } from './world.js';

const TOPICS = [TOPIC, ...Array.from({ length: 17 }, (_, i) => `${TOPIC}${i}`)];
const STATE = 'persistent://public/isthmus/state';

class Thin extends World {
  async send(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      for (const topic of TOPICS) {
        this.producer('a').sendToEachSegment(topic);
        await this.loop.run(Math.ceil(1_000 / TOPICS.length));
      }
    }
  }

  async status(): Promise<SupervisorStatus> {
    const asked = new Promise<SupervisorStatus>((resolve) => this.program('p1').askStatus(resolve));
    await this.loop.run(0);
    return asked;
  }

  async codes(): Promise<readonly string[]> {
    return (await this.status()).problems.map(({ code }) => code);
  }

  get unacknowledged(): number | undefined {
    return this.broker('a').controller.segmentsOf(TOPIC)[0]?.subscriptions.get('isthmus.b')?.backlog;
  }

  get stateEntries(): number {
    return this.brokers.reduce((sum, broker) => sum + (broker.topic(STATE)?.added.entries ?? Number.NaN), 0);
  }

  /** Runs a process of its own with the destination's state topic. */
  async onState<T>(work: (log: StateLog<unknown>, fold: StateFold) => Promise<T>): Promise<T> {
    const done = new Promise<T>((resolve) =>
      new Process(this.loop, 'other').after(0, () => {
        const client = createPulsarClient({ serviceUrls: [serviceUrlOf('b')] });
        const fold = new StateFold(systemClock, () => undefined, { fold: () => undefined, reset: () => undefined });
        const log = new StateLog<unknown>(
          { client, topic: STATE, process: 'other', clock: systemClock, timeoutMs: 9_000 },
          fold,
        );
        resolve(
          log
            .sync()
            .then(() => work(log, fold))
            .finally(() => log.close()),
        );
      }),
    );
    await this.loop.run(1_000);
    return done;
  }

  expectEachOnce(): void {
    expect([...judgeMessages(this), ...this.directions.flatMap((one) => missingOf(this, one))]).toEqual([]);
  }
}

/** The script begins after 20 s of traffic. */
function thin(title: string, script: (world: Thin) => Promise<void>, mix: Partial<Mix> = {}): void {
  it(title, { timeout: 120_000 }, async () => {
    const broker = { ...PLAIN.broker, entriesPerLedger: 5_000 };
    const world = new Thin(new Loop(1), { ...PLAIN, topics: TOPICS, broker, ...mix });
    await withSimulatedNode(world.network, async () => {
      world.program('p1').start();
      await world.loop.run(5_000);
      await world.send(20);
      await script(world);
    });
  });
}

thin('thin topics share their entries of state, stay up to date, and leave nothing when they end', async (world) => {
  const before = world.stateEntries;
  await world.send(20);
  expect((world.stateEntries - before) / 20).toBeLessThan(7);
  expect(world.unacknowledged).toBeGreaterThan(25);
  const { lags } = await world.status();
  expect(lags.filter(({ state, backlog = 9 }) => state === 'upToDate' && backlog < 3)).toHaveLength(TOPICS.length);
  await world.send(20);
  expect(world.unacknowledged).toBeLessThan(20);
  await world.loop.run(10_000);
  expect(world.unacknowledged).toBe(0);
  const shared = () => world.onState(async (_, fold) => fold.shared.unneeded(Number.POSITIVE_INFINITY));
  expect(await shared()).not.toEqual([]);
  await world.loop.run(70_000);
  expect(await shared()).toEqual([]);
});

thin('a split and a stop do not wait for the next full write', async (world) => {
  world.happen(at(0, 'split', 'a'));
  await world.send(2);
  await world.loop.run(1_000);
  world.expectEachOnce();
  world.program('p1').restart('stopped', Number.POSITIVE_INFINITY);
  await world.loop.run(2_000);
  const segments = TOPICS.flatMap((topic) => world.broker('a').controller.segmentsOf(topic));
  expect(new Set(segments.map(({ subscriptions }) => subscriptions.get('isthmus.b')?.backlog))).toEqual(new Set([0]));
});

thin('after a crash, another process takes over from the shared records', async (world) => {
  expect(world.unacknowledged).toBeGreaterThan(5);
  world.program('p1').restart('killed', 5_000);
  await world.send(4);
  await world.loop.run(30_000);
  world.expectEachOnce();
  expect([await world.codes(), world.unacknowledged]).toEqual([[], 0]);
});

thin('no write is shared under a short backlog quota', async (world) => expect(world.unacknowledged).toBeLessThan(3), {
  policies: { ...PLAIN.policies, ageQuota: { limitSize: -1, limitTime: 30, policy: 'producer_exception' } },
});

for (const cluster of ['a', 'b']) {
  thin(`a restore that takes 5 s from ${cluster} is reported, although the process has died with it`, async (world) => {
    world.happen(at(0, 'restore', cluster, { ms: 5_100 }));
    await world.send(5);
    expect(world.unacknowledged).toBeGreaterThan(10);
    world.program('p1').restart('killed', 5_000);
    await world.loop.run(40_000);
    world.expectEachOnce();
    expect(await world.codes()).toEqual(TOPICS.map(() => 'clusterWentBack'));
    const [step] = (await world.status()).topics[0]?.directions[0]?.status.stepBacks ?? [];
    expect(step?.from?.entryId).toBeGreaterThan(15n);
  });
}

thin('a burst on thin topics shows as a lag, and then as one catch-up with one warning', async (world) => {
  const dispatchRate = { dispatchThrottlingRateInMsg: 1, ratePeriodInSecond: 1 };
  Object.assign(world.broker('a').disk.namespaces.get('shop/eu') ?? {}, { dispatchRate });
  for (const topic of TOPICS) world.producer('a').send(topic, 150, 100);
  await world.loop.run(25_000);
  expect((await world.status()).lags.map(({ state }) => state)).toEqual(TOPICS.map(() => 'behind'));
  await world.loop.run(65_000);
  expect(await world.status()).toMatchObject({
    problems: [{ code: 'lagging', place: { from: 'a', to: 'b' } }],
    catchUps: [{ limitedBy: 'source', remainingMs: expect.any(Number) }],
  });
});
