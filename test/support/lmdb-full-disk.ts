/**
 * A broker on LMDB in a process whose files cannot grow beyond a limit. The arguments are a folder, the bytes of a
 * message, and the number of producers. They fill the disk while the consumer is away, several times. It prints a
 * `Round` for each time, as JSON.
 */
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { openBroker } from 'isthmus/adapters/storage';

export interface Round {
  readonly confirmed: number;
  readonly received: number;
  readonly lastError: string;
}

const [, , folder = '', bytes = '', producers = ''] = process.argv;
const storage = await lmdbStorage(folder);
const broker = await openBroker(storage, { cluster: 'east', remotes: [] });
const topic = await broker.createTopic('orders');
const consumer = await topic.subscribe('billing');
const messages = [{ partitionKey: 'anna', payload: Buffer.alloc(Number(bytes), 1) }];

async function round(): Promise<Round> {
  const result = { confirmed: 0, received: 0, lastError: '' };
  const fill = async (_: unknown, index: number) => {
    // Each producer has a broker of its own, so that their transactions share commits.
    const own = await openBroker(storage, { cluster: 'east', remotes: [] });
    const producer = own.openTopic('orders').producer(`shop-${index}`);
    for (let failures = 0; failures < 5;) {
      try {
        await producer.send(messages);
        result.confirmed++;
      } catch (error) {
        result.lastError = `${error}`;
        failures++;
      }
    }
  };
  await Promise.all(Array.from({ length: Number(producers) }, fill));
  while ((await consumer.backlog()) > 0) {
    const delivery = await consumer.receive();
    result.received += delivery.messages.length;
    await delivery.acknowledge();
  }
  await topic.prune();
  return result;
}

console.log(JSON.stringify([await round(), await round(), await round()]));
await storage.close();
