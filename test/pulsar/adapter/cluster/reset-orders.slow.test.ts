/** A reset to the earliest entry meets a process or another reset, in all orders of their steps, on the model of a broker. */
import { expect, it } from 'vitest';
import { PulsarConnection } from '../../../../src/pulsar/adapter/cluster/index.js';
import { DirectionRecords } from '../../../../src/pulsar/adapter/cluster/stored-direction.js';
import { PulsarLayouts } from '../../../../src/pulsar/adapter/layout/index.js';
import { pulsarSource } from '../../../../src/pulsar/adapter/source/index.js';
import { topicRequests } from '../../../../src/pulsar/adapter/topic/index.js';
import { allOrders, type Step } from '../../../support/all-orders.js';
import type { Broker } from '../../../world/broker/broker.js';
import { readEntry, writeEntry } from '../../../world/broker/entries.js';
import { keepHouse } from '../../../world/broker/housekeeping.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

const NAME = 'public/default/orders';
const TOPIC = `topic://${NAME}`;
const SUBSCRIPTION = 'isthmus.b';
const MARK = `${SUBSCRIPTION}.starting`;
const ENTRIES = 3;

/** The backlog is in a sealed segment, and only the given subscriptions keep it. */
async function fill(broker: Broker, subscriptions: readonly string[]): Promise<void> {
  for (const namespace of ['public/default', 'public/isthmus']) broker.disk.namespaces.set(namespace, {});
  broker.createClassic('public/isthmus/state', 0);
  const { admin } = connect((_, act) => act());
  await admin.createScalable(TOPIC, 1);
  for (const name of subscriptions) await admin.putSubscription(TOPIC, name);
  for (let sequenceId = 0; sequenceId < ENTRIES; sequenceId++) {
    const outer = { producerName: 'shop', sequenceId, publishedAtMs: 0 };
    broker.controller.segmentsOf(NAME)[0]?.append(readEntry(writeEntry(outer, [{ key: 'k', payload: 'p' }], true)));
  }
  await admin.rebucket(TOPIC, 0, 2);
}

/** Each change by the admin REST API is a step, and so is each new consumer of a segment. */
function connect(step: Step) {
  const addresses = { serviceUrls: [ADDRESSES.serviceUrl], adminUrls: [ADDRESSES.adminUrl] };
  const { admin, client, state } = new PulsarConnection({ name: 'a', ...addresses });
  const done = admin.done.bind(admin);
  admin.done = (method, path, change) => step(`${method} ${path}`, () => done(method, path, change));
  const subscribe: typeof client.subscribe = (options, events) =>
    options.durable
      ? step(`subscribe ${options.subscription} on ${options.topic}`, () => client.subscribe(options, events))
      : client.subscribe(options, events);
  return { admin, state, client: { ...client, subscribe } };
}

function reset(step: Step): Promise<void> {
  const direction = { topic: NAME, from: 'a', to: 'b', subscriptionPrefix: 'isthmus' };
  return new DirectionRecords({ ...direction, clusters: new Map([['a', connect(step)]]) }).reset('earliest');
}

/** A process does the same at its start and at each renewal. The questions by which it decides are steps too. */
function sourceOf(step: Step) {
  const { admin, client } = connect(step);
  const given = topicRequests(admin, TOPIC);
  const hasConsumers = (name: string) =>
    step('ask for consumers', async () => (await given.hasConsumers?.(name)) === true);
  const layouts = new PulsarLayouts({ client, topic: TOPIC });
  const requests = { ...given, hasConsumers };
  return pulsarSource({ client, cluster: 'a', topic: TOPIC, subscription: SUBSCRIPTION, requests, layouts });
}

const OTHERS = {
  'a process that registers its subscription': (step: Step) => step('look', async () => sourceOf(step).prepare?.()),
  'a process that locks a segment': (step: Step) => step('look', () => sourceOf(step).acknowledged(0)),
  'a process that starts at the end': (step: Step) => step('look', async () => sourceOf(step).startAtEnd?.()),
  'another reset': reset,
};

const CASES = [
  { other: 'a process that registers its subscription', before: [SUBSCRIPTION] },
  { other: 'a process that registers its subscription', before: [SUBSCRIPTION, MARK] },
  { other: 'a process that locks a segment', before: [SUBSCRIPTION] },
  { other: 'a process that starts at the end', before: [SUBSCRIPTION] },
  { other: 'another reset', before: [SUBSCRIPTION] },
] as const;

it.each(CASES)(
  'the backlog is kept after each step of a reset and of $other, with $before',
  async ({ other, before }) => {
    const outcomes = new Set<string>();
    const orders = await allOrders((interleave) =>
      onModel(async (broker) => {
        await fill(broker, before);
        // The check after each step also covers a crash of both at that step.
        const [, ofReset] = await interleave([OTHERS[other], reset], (steps) => {
          keepHouse(broker);
          const [sealed] = broker.controller.segmentsOf(NAME);
          expect(sealed?.ledgers.entries.length, steps.join('\n')).toBe(ENTRIES);
        });
        outcomes.add(ofReset?.status === 'rejected' ? String(ofReset.reason) : 'done');
        expect(broker.controller.segmentsOf(NAME)[0]?.subscriptions.get(SUBSCRIPTION)?.backlog).toBe(ENTRIES);
        expect(broker.disk.scalables.get(NAME)?.subscriptions.has(SUBSCRIPTION)).toBe(true);
      }),
    );
    expect(orders).toBeGreaterThan(5);
    expect(outcomes).toContain('done');
    for (const outcome of outcomes) expect(outcome).toMatch(/^done$|a consumer is still connected/);
  },
);
