import { createSupervisor } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { openBroker } from 'isthmus/adapters/storage';

const east = await openBroker(memoryStorage(), { cluster: 'east', remotes: ['west'] });
const west = await openBroker(memoryStorage(), { cluster: 'west', remotes: ['east'] });
const producer = (await east.createTopic('orders', { segments: 1 })).producer('shop');
const consumer = await (await west.createTopic('orders', { segments: 4 })).subscribe('billing');
const supervisor = createSupervisor({ clusters: [east, west] }, { topics: { orders: {} } });
supervisor.start();

await producer.send([{ partitionKey: 'anna', payload: Buffer.from('hello') }]);
await supervisor.untilReplicated('orders');
const { messages } = await consumer.receive();
for (const { payload, replicatedFrom } of messages) console.log(`${Buffer.from(payload)} from ${replicatedFrom}`);
await supervisor.stop();
