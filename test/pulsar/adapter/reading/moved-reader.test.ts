/** A broker deletes expired entries, or begins a ledger, just after a reader was opened. That moves the reader in silence. */
import { createPulsarClient } from 'isthmus/adapters/pulsar';
import { describe, expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { lastOfLedger } from '../../../../src/pulsar/adapter/reading/index.js';
import { lockSegment, SegmentLock } from '../../../../src/pulsar/adapter/source/segment-lock.js';
import type { Broker } from '../../../world/broker/broker.js';
import { entryOf, ledgerOf } from '../../../world/broker/position.js';
import type { Topic } from '../../../world/broker/topic.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

const TOPIC = 'persistent://public/default/orders';
const { signal } = new AbortController();
const READ = { maxEntries: 10, maxBytes: 10_000, signal, reportsGaps: true };

interface Case {
  readonly deletes: boolean;
  /** The number of entries after the ledger with the expired ones, and whether those have expired too. */
  readonly later: number;
  readonly haveExpired?: boolean;
  readonly isSealed?: boolean;
}

function append(broker: Broker, topic: Topic) {
  const entry = { producerName: 'p', sequenceId: 0, key: undefined, origin: undefined, isMarker: false };
  const { position } = topic.append({
    ...entry,
    bytes: new Uint8Array(20),
    payloads: ['m'],
    publishedAtMs: broker.loop.nowMs,
  });
  return { ledgerId: BigInt(ledgerOf(position)), entryId: BigInt(entryOf(position)) };
}

/** The replicator has settled the only entry of a ledger. The two entries of the next ledger have expired, and are still kept. */
async function stage(broker: Broker, { deletes, later, haveExpired = false, isSealed = false }: Case) {
  broker.disk.namespaces.set('public/default', { retention: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } });
  broker.createTopic(TOPIC);
  const topic = broker.topic(TOPIC) as Topic;
  topic.subscribe('isthmus', 'earliest');
  const settled = append(broker, topic);
  topic.roll();
  const expired = [append(broker, topic), append(broker, topic)];
  topic.expire(Number.POSITIVE_INFINITY);
  topic.roll();
  for (let i = 0; i < later; i++) append(broker, topic);
  if (haveExpired) topic.expire(Number.POSITIVE_INFINITY);
  if (isSealed) topic.terminate();

  const client = createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] });
  const subscribe = client.subscribe.bind(client);
  client.subscribe = async (...args) => {
    const result = await subscribe(...args);
    if (result.type !== 'subscribed' || !deletes) return result;
    const flow = result.consumer.flow.bind(result.consumer);
    result.consumer.flow = (permits) => {
      broker.disk.namespaces.set('public/default', {});
      topic.trim();
      flow(permits);
    };
    return result;
  };
  const lock = await lockSegment({
    ...{ client, clock: systemClock, topic: TOPIC, subscription: 'isthmus', readerName: 'test', bufferBytes: 1 << 20 },
    isSealed: async () => isSealed,
    isNoted: async () => false,
    onLeft: () => undefined,
  });
  if (!(lock instanceof SegmentLock)) throw new Error('the segment is not locked');
  return { lock, settled, expired };
}

/** Reads as a replicator does, which polls for markers and for the subscription meanwhile. Returns the first thing that it learns. */
async function firstNews(broker: Broker, given: Case) {
  const { lock, settled, expired } = await stage(broker, given);
  let news: string | undefined;
  void lock.read(settled, READ).then(({ entries: [first], gap }) => {
    const isExpired = first?.position.ledgerId === expired[0]?.ledgerId && first?.position.entryId === 0n;
    news ??= gap ? `gap: ${gap.held}` : first === undefined ? 'end' : isExpired ? 'the next entry' : 'a later entry';
  });
  for (let polls = 0; polls < 10 && news === undefined; polls++) {
    await systemClock.sleep(1_000, signal);
    await lock.passMarkers(() => {
      news ??= 'markers';
    });
    await lock.followSubscription();
  }
  return news;
}

describe.each([
  ['a later entry waits', { later: 1 }],
  ['a later entry has expired too', { later: 1, haveExpired: true }],
  ['no entry follows', { later: 0 }],
  ['the segment is sealed', { later: 0, isSealed: true }],
])('%s', (_, given) => {
  it('the deletion is found', async () => {
    expect(await onModel((broker) => firstNews(broker, { ...given, deletes: true }))).toMatch(
      /^gap: (entries|unknown)$/,
    );
  });

  it('without a deletion, the expired entries are read', async () => {
    expect(await onModel((broker) => firstNews(broker, { ...given, deletes: false }))).toBe('the next entry');
  });
});

it('the deleted entries do not count as markers', () =>
  onModel(async (broker) => {
    const { lock, settled, expired } = await stage(broker, { later: 0, deletes: true });
    expect(await lock.hasOnlyMarkers(settled, expired[1] ?? settled, signal)).toBe(false);
  }));

it('before the first read, the position of the subscription is returned although a reader has looked for markers', () =>
  onModel(async (broker) => {
    const { lock } = await stage(broker, { later: 1, haveExpired: true, deletes: false });
    const position = await lock.markDelete();
    await lock.passMarkers();
    expect(position?.entryId).toBe(0n);
    expect(await lock.followSubscription()).toEqual(position);
  }));

describe('the last entry of a ledger', () => {
  /** A new ledger begins after each of the first `rolls` openings of a reader. */
  async function ask(broker: Broker, rolls: number, isDeleted = false) {
    const retention = { retentionTimeInMinutes: isDeleted ? 0 : -1, retentionSizeInMB: -1 };
    broker.disk.namespaces.set('public/default', { retention });
    broker.createTopic(TOPIC);
    const topic = broker.topic(TOPIC) as Topic;
    const last = append(broker, topic);
    topic.roll();
    append(broker, topic);
    const client = createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] });
    const subscribe = client.subscribe.bind(client);
    let opened = 0;
    client.subscribe = async (...args) => {
      const result = await subscribe(...args);
      append(broker, topic);
      if (opened++ < rolls) topic.roll();
      return result;
    };
    return { last, found: await lastOfLedger({ client, topic: TOPIC, readerName: 'test' }, last.ledgerId) };
  }

  it.for([0, 1, 4])('is found although %i ledgers begin meanwhile', (rolls) =>
    onModel(async (broker) => {
      const { last, found } = await ask(broker, rolls);
      expect(found).toEqual(last);
    }),
  );

  it('is undefined if the ledger is deleted, also while entries arrive', () =>
    onModel(async (broker) => expect((await ask(broker, 0, true)).found).toBeUndefined()));

  it('is not called deleted if each reader is moved', () =>
    onModel((broker) => expect(ask(broker, 100)).rejects.toThrow('begins new ledgers so often')));
});
