/** Layout controllers of three clusters in three processes, which are connected by state topics in memory. */

import { createLayout, createLayoutController, type LayoutController } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { equalShapes, shapeOf } from 'isthmus/core';
import { afterEach, it } from 'vitest';
import { systemClock } from '../../../src/platform/index.js';
import { answerPeers, StateTopic, statePeerChannel } from '../../../src/pulsar/adapter/index.js';
import { createExchangeHandler } from '../../../src/supervisor/runtime/index.js';
import { planningHost } from '../../support/planning-host.js';
import { until } from '../../support/until.js';
import { ModelBroker } from '../adapter/model-broker.js';

const STATE = 'persistent://public/isthmus/state';
const NAMES = ['a', 'b', 'c'];
const caps = { maxSegments: 64, maxEntryBucketsPerSegment: 1_024 };

const ends: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

function newBroker(): ModelBroker {
  const broker = new ModelBroker();
  broker.create(STATE);
  return broker;
}

/** Starts the layout controller of one cluster, with its own connections, as in a separate process. */
async function lead(topic: MemoryTopic, brokers: ReadonlyMap<string, ModelBroker>): Promise<LayoutController> {
  const states = new Map(
    Array.from(brokers, ([name, broker]) => {
      const options = { client: broker.client(), topic: STATE, clock: systemClock, heartbeatMs: 100, timeoutMs: 300 };
      return [name, new StateTopic(options)] as const;
    }),
  );
  const { cluster } = topic;
  const controller = createLayoutController(
    { host: planningHost(topic), channel: statePeerChannel(cluster, states) },
    { cluster, topic: 't', members: NAMES, caps, term: 1 },
  );
  const own = states.get(cluster) as StateTopic;
  answerPeers(
    own,
    createExchangeHandler((name) => (name === 't' ? controller : undefined)),
  );
  ends.push(async () => {
    await controller.stop();
    await Promise.all(Array.from(states.values(), (state) => state.close()));
  });
  await controller.start();
  return controller;
}

const haveSegments = (topics: readonly MemoryTopic[], count: number) =>
  topics.every(({ layout }) => {
    return layout.active.length === count && equalShapes(shapeOf(layout), shapeOf((topics[0] as MemoryTopic).layout));
  });

it('while one cluster is unreachable, the other clusters adopt each other’s splits, and the unreachable cluster catches up later', async () => {
  const brokers = new Map(NAMES.map((name) => [name, newBroker()]));
  const topics = NAMES.map((cluster) => new MemoryTopic({ cluster, layout: createLayout({ segments: 2, nowMs: 0 }) }));
  const [a, b] = topics as [MemoryTopic, MemoryTopic, MemoryTopic];
  const [one, two] = await Promise.all(topics.map((topic) => lead(topic, brokers)));
  one?.operate({ type: 'split', segmentId: 0 });
  await until(() => haveSegments(topics, 3));
  const down = brokers.get('c') as ModelBroker;
  down.isSilent = true;
  two?.operate({ type: 'split', segmentId: 1 });
  await until(() => haveSegments([a, b], 4));
  one?.operate({ type: 'split', segmentId: a.layout.active[0]?.segmentId ?? 0 });
  await until(() => haveSegments([a, b], 5));
  down.isSilent = false;
  await until(() => haveSegments(topics, 5));
});
