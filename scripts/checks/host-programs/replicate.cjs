/** A small application: it replicates one batch into four segments, so the batch must be opened and divided. */
const { createSupervisor } = require('isthmus');
const { openBroker } = require('isthmus/adapters/storage');

/** Returns the number of messages that arrive. The batch is large enough for another thread to divide it. */
exports.replicate = async (newStorage, compression) => {
  const storages = [await newStorage(), await newStorage()];
  const east = await openBroker(storages[0], { cluster: 'east', remotes: ['west'] });
  const west = await openBroker(storages[1], { cluster: 'west', remotes: ['east'] });
  const producer = (await east.createTopic('orders', { segments: 1 })).producer('shop', { compression });
  const consumer = await (await west.createTopic('orders', { segments: 4 })).subscribe('billing');
  await producer.send(
    Array.from({ length: 100 }, (_, i) => ({ partitionKey: `k${i}`, payload: Buffer.alloc(10_000, i) })),
  );
  const supervisor = createSupervisor({ clusters: [east, west] }, { topics: { orders: {} } });
  supervisor.start();
  await supervisor.untilReplicated('orders');
  let count = 0;
  while ((await consumer.backlog()) > 0) {
    const { messages, acknowledge } = await consumer.receive();
    count += messages.length;
    await acknowledge();
  }
  await supervisor.stop();
  for (const storage of storages) await storage.close?.();
  return count;
};
