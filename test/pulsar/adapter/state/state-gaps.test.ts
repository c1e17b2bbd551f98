/** A compaction of the state topic overtakes a reader. */
import { createPulsarClient } from 'isthmus/adapters/pulsar';
import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { stateConditions } from '../../../../src/pulsar/adapter/connection/conditions.js';
import { StateTopic } from '../../../../src/pulsar/adapter/state/index.js';
import { defaultSettings } from '../../../../src/supervisor/core/selection/index.js';
import type { Broker } from '../../../world/broker/broker.js';
import type { Topic } from '../../../world/broker/topic.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

const TOPIC = 'persistent://public/isthmus/state';
const STORE = { topic: 't', remote: 'b>a' };
const pause = (ms: number) => systemClock.sleep(ms, new AbortController().signal);

function connect(process: string): StateTopic {
  const client = createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] });
  return new StateTopic({ client, topic: TOPIC, process, clock: systemClock });
}

function create(broker: Broker): Topic {
  broker.disk.namespaces.set('public/isthmus', { retention: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } });
  broker.createTopic(TOPIC);
  return broker.topic(TOPIC) as Topic;
}

/** The reader of the process `slow` gets nothing until the topic is compacted. */
async function overtake(topic: Topic, meanwhile: () => Promise<unknown>): Promise<void> {
  const reader = topic.subscriptions.get('isthmus.state.slow');
  const [consumer = { permits: 0 }] = reader?.consumers ?? [];
  const { permits } = consumer;
  consumer.permits = 0;
  await meanwhile();
  topic.compact();
  consumer.permits = permits;
  reader?.deliverSoon();
}

it.each([
  ['in the middle of a ledger', false],
  ['at the end of a ledger', true],
])('a process learns of a deletion that a compaction has removed %s', (_, rolls) =>
  onModel(async (broker) => {
    const topic = create(broker);
    const [slow, other] = [connect('slow'), connect('other')];
    await other.writeMove(STORE, 'cutover', { stage: 'done' });
    expect(await slow.loadMove(STORE, 'cutover')).toMatchObject({ stage: 'done' });
    await overtake(topic, () => other.writeMove(STORE, 'cutover', undefined));
    if (rolls) topic.roll();
    if (rolls) await other.loadMove(STORE, 'cutover');
    expect(await slow.loadMove(STORE, 'cutover')).toBeUndefined();
  }),
);

function conditionsOf(state: StateTopic): string[] {
  const selection = { clusters: new Map(), defaults: defaultSettings([]), topics: new Map(), policies: new Map() };
  return Array.from(stateConditions('west', state, selection), ({ code }) => code);
}

it('a compaction makes the cluster unreachable only if the process does not read the topic again within two seconds', () =>
  onModel(async (broker) => {
    const topic = create(broker);
    const [slow, other] = [connect('slow'), connect('other')];
    await other.writeMove(STORE, 'cutover', { stage: 'done' });
    await slow.loadMove(STORE, 'cutover');
    await overtake(topic, () => other.writeMove(STORE, 'cutover', undefined));
    await other.writeMove(STORE, 'cutover', { stage: 'fencing' });
    await pause(100);
    expect(slow.isConnected).toBe(false);
    expect(conditionsOf(slow)).toEqual([]);
    await pause(2_000);
    expect(conditionsOf(slow)).toEqual(['clusterUnreachable']);
  }));

it('a connection that ends for another reason makes the cluster unreachable at once', () =>
  onModel(async (broker) => {
    create(broker);
    const client = createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] });
    const state = new StateTopic({ client, topic: TOPIC, clock: systemClock });
    await state.loadMove(STORE, 'cutover');
    expect(conditionsOf(state)).toEqual([]);
    await client.close();
    expect(conditionsOf(state)).toEqual(['clusterUnreachable']);
  }));

it('a read succeeds although a compaction has removed the mark for which it waits', () =>
  onModel(async (broker) => {
    const topic = create(broker);
    const slow = connect('slow');
    await slow.writeMove(STORE, 'cutover', { stage: 'done' });
    let read: Promise<unknown> | undefined;
    await overtake(topic, () => {
      read = slow.loadMove(STORE, 'cutover');
      return pause(100);
    });
    expect(await read).toMatchObject({ stage: 'done' });
  }));

it('the writes of a command succeed in their order although a compaction overtakes its reader', () =>
  onModel(async (broker) => {
    const topic = create(broker);
    const slow = connect('slow');
    await slow.pause(STORE, 1);
    let writes: Promise<unknown> | undefined;
    await overtake(topic, () => {
      const stages = ['fencing', 'done'].map((stage) => slow.writeMove(STORE, 'cutover', { stage }));
      writes = Promise.all([...stages, slow.resume(STORE, 1), slow.pause(STORE, 2), slow.writeScaling('t', undefined)]);
      return pause(100);
    });
    await writes;
    expect(await slow.loadMove(STORE, 'cutover')).toMatchObject({ stage: 'done' });
    expect([...(await slow.paused(STORE))]).toEqual([2]);
  }));

it('a process can read a state topic whose log itself has gaps', () =>
  onModel(async (broker) => {
    const topic = create(broker);
    const other = connect('other');
    for (const stage of ['a', 'b', 'c', 'd', 'e']) {
      await other.writeMove(STORE, 'cutover', { stage });
      topic.roll();
    }
    topic.stored.ledgers = topic.stored.ledgers.filter((_, index) => index !== 1 && index !== 3);
    expect(await connect('slow').loadMove(STORE, 'cutover')).toMatchObject({ stage: 'e' });
  }));

it('a read succeeds although a compaction ends its session just after the opening', () =>
  onModel(async (broker) => {
    create(broker);
    const client = createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] });
    const subscribe = client.subscribe.bind(client);
    // Only the first reader gets a record after a gap, in the same turn as the mark that completes the opening.
    client.subscribe = (options, events) => {
      client.subscribe = subscribe;
      const onEntry: typeof events.onEntry = (entry) => {
        events.onEntry(entry);
        events.onEntry({ ...entry, entryId: entry.entryId + 2n });
      };
      return subscribe(options, { ...events, onEntry });
    };
    const state = new StateTopic({ client, topic: TOPIC, clock: systemClock });
    await expect(state.loadMove(STORE, 'cutover')).resolves.toBeUndefined();
  }));
