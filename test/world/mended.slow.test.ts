/**
 * Courses of the whole program that need an exact order of events. Most have a mutant in `mended-mutants.ts`. Unlike a story,
 * a scenario acts on the brokers directly, states its result, and does not wait until all has settled.
 */
import { expect, it } from 'vitest';
import type { SupervisorStatus } from '../../src/index.js';
import { DirectionRecords } from '../../src/pulsar/adapter/cluster/stored-direction.js';
import { missingOf } from './judges/copies.js';
import { leftAfterEnd } from './judges/leftovers.js';
import { judgeMessages } from './judges/messages.js';
import { Loop, Process } from './machine/loop.js';
import { withSimulatedNode } from './machine/replace-node.js';
import type { Happening } from './plan/happening.js';
import { BILLING, type Mix } from './plan/mix.js';
import { at, PLAIN, TOPIC } from './plan/plain.js';
import { World } from './world.js';

const KEEPS_ALL = { ...PLAIN.policies, retention: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } };
const LONG_LEDGERS = { ...PLAIN.broker, entriesPerLedger: 5_000 };
const MOVE = { move: { partitions: 0, destination: { segments: 1 } }, segments: { a: 1, b: 0 }, policies: KEEPS_ALL };

class Stage extends World {
  /** Lets something happen, and gives the program three seconds to react. */
  async step(kind: string, cluster = 'a', more: Partial<Happening> = {}): Promise<void> {
    this.happen(at(0, kind, cluster, more));
    await this.loop.run(3_000);
  }

  /** Returns the function that restores the backup. */
  backUp(cluster: string): () => void {
    const broker = this.broker(cluster);
    const backup = structuredClone(broker.disk);
    return () => {
      broker.end('killed');
      broker.disk = backup;
      broker.start();
    };
  }

  /** Stops the program for 20 s, of which `meanwhile` may use 15. */
  async whileStopped(meanwhile: () => Promise<void>): Promise<void> {
    await this.step('stopProcess', 'a', { ms: 20_000 });
    await meanwhile();
    await this.loop.run(40_000);
  }

  async status(): Promise<SupervisorStatus> {
    const asked = new Promise<SupervisorStatus>((resolve) => this.program('p1').askStatus(resolve));
    await this.loop.run(0);
    return asked;
  }

  async problems(): Promise<readonly string[]> {
    return (await this.status()).problems.map(({ code }) => code);
  }

  /** A subscription on the oldest segment. */
  subscription(cluster: string, name: string) {
    return this.broker(cluster).controller.segmentsOf(TOPIC)[0]?.subscriptions.get(name);
  }

  /** Begins a split, which pauses for a time after it has created the children. */
  splitSlowly(cluster: string, pauseMs: number): void {
    const broker = this.broker(cluster);
    const { later } = broker;
    broker.later = (_, run) => later.call(broker, pauseMs, run);
    this.happen(at(0, 'split', cluster));
    broker.later = later;
  }

  /** For each segment, whether it has the subscription that retains the copies of a move. */
  keepers(): readonly boolean[] {
    const segments = this.broker('b').controller.segmentsOf(TOPIC);
    return segments.map(({ subscriptions }) =>
      [...subscriptions.keys()].some((name) => name.startsWith('isthmus.keep.')),
    );
  }

  expectEachOnce(): void {
    const missing = this.workingDirections.flatMap((one) => missingOf(this, one)).map(({ payload }) => payload);
    expect([...this.violations.values(), ...judgeMessages(this), ...missing]).toEqual([]);
  }
}

/** `course` begins when p1 has replicated some messages. */
function scenario(title: string, mix: Partial<Mix>, course: (stage: Stage) => Promise<void>): void {
  it(title, () => {
    const stage = new Stage(new Loop(1), { ...PLAIN, broker: LONG_LEDGERS, ...mix });
    return withSimulatedNode(stage.network, async () => {
      stage.program('p1').start();
      await stage.loop.run(10_000);
      await stage.step('produce');
      await course(stage);
    });
  });
}

scenario('a move replaces a terminated segment of its destination', MOVE, async (stage) => {
  await stage.step('terminateSegment', 'b');
  await stage.step('produce');
  await stage.loop.run(60_000);
  stage.expectEachOnce();
});

scenario(
  'a failover is prepared while a third cluster is gone',
  {
    clusters: ['a', 'b', 'c'],
    segments: { a: 1, b: 1, c: 1 },
    directions: [
      ['a', 'b'],
      ['b', 'a'],
      ['c', 'a'],
      ['c', 'b'],
    ],
    consumer: 'queue',
    follows: true,
  },
  async (stage) => {
    await stage.step('brokerEndsForEver', 'c');
    await stage.step('produce');
    await stage.loop.run(600_000, () => stage.subscription('a', BILLING)?.backlog === 0);
    await stage.loop.run(90_000);
    expect(stage.subscription('b', BILLING)?.backlog).toBe(0);
  },
);

scenario(
  'a standby has no position until a slow consumer has caught up, and the operator follows that remedy',
  { consumer: 'queue', follows: true },
  async (stage) => {
    await stage.whileStopped(async () => stage.producer('a').send(TOPIC, 300, 1_000));
    await stage.loop.run(300_000);
    const { problems } = await stage.status();
    expect(problems).toMatchObject([{ code: 'failoverAtRisk', remedy: 'let the consumers run on a' }]);
    for (const problem of problems) stage.maintenance.followRemedy(problem);
    await stage.loop.run(180_000);
    expect(await stage.problems()).toEqual([]);
  },
);

scenario(
  'a process without claims takes over, and repeats an acknowledgement that a killed broker has lost',
  { processes: ['p1', 'p2'], policies: KEEPS_ALL },
  async (stage) => {
    const { cursor } = stage.subscription('a', 'isthmus.b') ?? expect.unreachable();
    const earlier = structuredClone(cursor);
    await stage.step('produce');
    await stage.step('rebucket');
    stage.program('p2').start();
    await stage.loop.run(40_000);
    const source = stage.broker('a');
    const [drained] = source.controller.segmentsOf(TOPIC);
    stage.program('p1').suspend(Number.POSITIVE_INFINITY);
    source.end('killed');
    drained?.stored.cursors.set('isthmus.b', earlier);
    source.start();
    expect(stage.subscription('a', 'isthmus.b')?.backlog).toBeGreaterThan(0);
    await stage.loop.run(60_000);
    expect(stage.subscription('a', 'isthmus.b')?.backlog).toBe(0);
  },
);

scenario('`end` deletes the subscription from a segment that is being created', {}, async (stage) => {
  await stage.step('stopProcess', 'a', { ms: 60_000 });
  stage.splitSlowly('a', 500);
  const direction = { topic: TOPIC, from: 'a', to: 'b', subscriptionPrefix: 'isthmus' };
  new Process(stage.loop, 'end').after(0, () => {
    void new DirectionRecords({ ...direction, clusters: stage.product.connect('end') }).remove();
  });
  await stage.loop.run(5_000);
  expect([...leftAfterEnd(stage)]).toEqual([]);
});

scenario('`end` deletes the keeper of a move from a segment that is being created', MOVE, async (stage) => {
  await stage.step('stopProcess', 'a', { ms: 60_000 });
  const { controller } = stage.broker('b');
  const { unsubscribe } = controller;
  controller.unsubscribe = (topic, name) => {
    if (name.startsWith('isthmus.keep.')) {
      controller.unsubscribe = unsubscribe;
      stage.splitSlowly('b', 500);
    }
    unsubscribe.call(controller, topic, name);
  };
  const direction = { topic: TOPIC, as: TOPIC, from: 'a', to: 'b', subscriptionPrefix: 'isthmus' };
  new Process(stage.loop, 'end').after(0, () => {
    void new DirectionRecords({ ...direction, clusters: stage.product.connect('end') }).remove();
  });
  await stage.loop.run(5_000);
  expect(stage.keepers()).toEqual([false, false, false]);
});

/** Cuts the move over during a split of its destination, and waits until the layout has changed. */
async function cutOverDuringSplit(stage: Stage): Promise<void> {
  stage.splitSlowly('b', 60_000);
  stage.cutovers.cutOver(TOPIC);
  await stage.loop.run(50_000);
  expect([stage.record.cutovers.get(TOPIC)?.isDone, stage.keepers()]).toEqual([true, [false]]);
  await stage.loop.run(20_000);
}

scenario('the segments that are being created during a cut-over lose the keeper and the pin', MOVE, async (stage) => {
  await cutOverDuringSplit(stage);
  expect(stage.keepers()).toEqual([false, false, false]);
  await stage.loop.run(60_000);
  const segments = stage.broker('b').controller.segmentsOf(TOPIC);
  expect(segments.flatMap(({ subscriptions }) => [...subscriptions.keys()])).toEqual([]);
});

scenario('an undo has its keeper, although the deletion of an inherited one arrives late', MOVE, async (stage) => {
  await cutOverDuringSplit(stage);
  const { controller } = stage.broker('b');
  const { subscribe } = controller;
  // The deletion takes effect right after the undo has created the keeper.
  controller.subscribe = (topic, layout, name, type) => {
    const result = subscribe.call(controller, topic, layout, name, type);
    controller.subscribe = subscribe;
    controller.unsubscribe(topic, name);
    return result;
  };
  stage.cutovers.undo(TOPIC);
  await stage.loop.run(30_000);
  expect([controller.subscribe === subscribe, stage.keepers()]).toEqual([true, [false, true, true]]);
});

scenario(
  'a restored source is noticed when it gives the id of a forgotten segment to a new one',
  { policies: KEEPS_ALL },
  async (stage) => {
    const restore = stage.backUp('a');
    await stage.step('rebucket');
    await stage.step('produce');
    await stage.whileStopped(async () => {
      restore();
      await stage.step('rebucket');
    });
    expect(await stage.problems()).toEqual(['clusterWentBack']);
  },
);

scenario(
  'a restored destination is noticed although the subscription stands at the start of a ledger',
  { policies: KEEPS_ALL },
  async (stage) => {
    const restore = stage.backUp('b');
    await stage.step('produce');
    await stage.whileStopped(async () => {
      restore();
      await stage.step('roll');
    });
    stage.expectEachOnce();
    expect(await stage.problems()).toEqual(['clusterWentBack']);
  },
);

scenario(
  'a restored segment that is sealed again has new entries after a deleted ledger',
  { broker: { ...LONG_LEDGERS, checkMs: 600_000 } },
  async (stage) => {
    const restore = stage.backUp('a');
    await stage.step('rebucket');
    await stage.whileStopped(async () => {
      restore();
      for (const segment of stage.broker('a').controller.segmentsOf(TOPIC)) segment.trim();
      await stage.step('produce');
      await stage.step('rebucket');
    });
    stage.expectEachOnce();
  },
);
