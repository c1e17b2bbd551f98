import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createSupervisor, directRemote, joinBuffers, readEntry, writeEntries } from 'isthmus';
import { openJournal } from './journal.js';
import { Log } from './log.js';
import { portsOf } from './ports.js';

const folder = await mkdtemp(join(tmpdir(), 'small-host-'));
const east = await Log.open(await openJournal(join(folder, 'east')), 1);
const west = await Log.open(await openJournal(join(folder, 'west')), 2);

const clusters = Object.entries({ east, west }).map(([name, log]) => {
  const ports = portsOf(name, log);
  const topic = { ...ports, remote: directRemote(name, ports.copies) };
  return { name, openTopic: () => topic };
});
const supervisor = createSupervisor({ clusters }, { topics: { orders: {} } });

const message = { partitionKey: 'anna', payload: Buffer.from('hello') };
const options = { producerName: 'shop', publishTimeMs: Date.now() };
for (const { segmentId, buffers } of writeEntries(east.layout, [message], options)) {
  await east.append(segmentId, [joinBuffers(buffers)]);
}

supervisor.start();
await supervisor.untilReplicated('orders');
for (const entry of await west.consume('billing')) {
  for (const copy of readEntry(entry, {})) console.log(`${Buffer.from(copy.payload)} from ${copy.replicatedFrom}`);
}
while (east.layout.active.length < 2) await east.changed(AbortSignal.timeout(60_000));
console.log(`east has ${east.layout.active.length} segments, as west`);

await supervisor.stop();
await Promise.all([east.close(), west.close()]);
await rm(folder, { recursive: true });
