/** Applications of a classic or a scalable topic, with Pulsar's own clients. Their messages are numbered, and the number decides the key. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from './brokers.js';
import {
  type ClassicClients,
  type ClassicConsumerSettings,
  type ClassicProducerSettings,
  keyOf,
  type Produced,
  type Received,
  type Running,
} from './classic-client.js';
import type { JavaCluster } from './java-client.js';
import { rest } from './rest.js';

export interface Applications {
  /** Creates a subscription at the first message. */
  subscribe(settings: Pick<ClassicConsumerSettings, 'subscription' | 'type'>): Promise<unknown>;
  produce(settings: ClassicProducerSettings): Running<Produced>;
  consume(settings: ClassicConsumerSettings): Promise<readonly Received[]>;
}

/** `topic` is `tenant/namespace/name`. */
export function classicApplications(clients: ClassicClients, cluster: Cluster, topic: string): Applications {
  return {
    subscribe: ({ subscription }) =>
      rest(cluster, 'PUT', `persistent/${topic}/subscription/${subscription}`, { ledgerId: -1, entryId: -1 }),
    produce: (settings) => clients.produce(cluster, topic, settings),
    consume: (settings) => clients.consume(cluster, topic, settings),
  };
}

const SEND_EACH_MS = 50;

/** A Shared subscription has a queue consumer, and each other type has one stream consumer. */
export function scalableApplications(java: JavaCluster, cluster: Cluster, topic: string): Applications {
  const name = `topic://${topic}`;
  return {
    subscribe: ({ subscription, type }) =>
      rest(
        cluster,
        'PUT',
        `scalable/${topic}/subscriptions/${subscription}?type=${type === 'Shared' ? 'QUEUE' : 'STREAM'}`,
      ),
    produce({ first = 0, count = Number.POSITIVE_INFINITY, ratePerSecond = 2_000, compression = 'none' }) {
      const state = { next: first, stored: [] as number[], firstAtMs: 0, lastAtMs: 0 };
      let isEnded = false;
      const sending = (async () => {
        const producer = await java.producer(name, { compression, batchDelayMs: 10 });
        while (!isEnded && state.next < first + count) {
          const length = Math.min((ratePerSecond * SEND_EACH_MS) / 1_000, first + count - state.next);
          const numbers = Array.from({ length }, () => state.next++);
          await producer.send(numbers.map((number) => ({ key: keyOf(number), text: `${number} x` })));
          state.stored.push(...numbers);
          state.lastAtMs = Date.now();
          state.firstAtMs ||= state.lastAtMs;
          await sleep(SEND_EACH_MS);
        }
        await producer.close();
        return state;
      })();
      // A fenced producer fails, or never finishes its sends.
      const settled = sending.catch(() => undefined);
      const end = async () => {
        isEnded = true;
        await Promise.race([settled, sleep(200)]);
        return { ...state, stored: [...state.stored] };
      };
      return Object.assign(sending, { end });
    },
    async consume({ subscription, type, count, quietMs, atLeast, acknowledge = true }) {
      const consumer = await (type === 'Shared'
        ? java.queueConsumer(name, subscription)
        : java.streamConsumer(name, subscription));
      const first = atLeast ? (await consumer.read({ acknowledge, count: atLeast })).messages : [];
      const { messages } = await consumer.read({ acknowledge, ...(count && { count }), ...(quietMs && { quietMs }) });
      await consumer.close();
      return [...first, ...messages].map(({ key = '', hex = '', segmentId }) => ({
        number: Number.parseInt(Buffer.from(hex, 'hex').toString(), 10),
        key,
        partition: segmentId,
        consumer: 0,
      }));
    },
  };
}
