import { byKeyBytes, createLayout, createReplicator, hashKey, writeEntries } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';

/** Stands for the partitioner of your producers. */
const partitioner = (partitions: number) => byKeyBytes((key) => hashKey(key) % partitions);

const east = new MemoryTopic({ cluster: 'east', layout: createLayout({ partitions: 3, nowMs: 0 }) });
const west = new MemoryTopic({ cluster: 'west', layout: createLayout({ partitions: 5, nowMs: 0 }) });

const key = Buffer.from([0xff, 0x00]);
const message = { partitionKey: key.toString('base64'), partitionKeyB64: true, payload: Buffer.from('hello') };
const options = { producerName: 'app', publishTimeMs: Date.now(), segmentHash: partitioner(3) };
for (const { segmentId, buffers } of writeEntries(east.layout, [message], options)) east.append(segmentId, buffers);

const source = { ...east.source('west'), segmentHash: partitioner(5) };
const ports = { source, remote: west.remote('east'), cursors: east.cursors('west') };
const replicator = createReplicator(ports, { codecs: {} });
replicator.start();
await replicator.untilReplicated();
await replicator.stop();
console.log(`copies in the partition of the key: ${west.entries(hashKey(key) % 5).length}`);
