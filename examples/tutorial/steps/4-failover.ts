/** Step 4: the store of each cluster fails over to a replica that lags, while the loop runs. */
import { produce } from '../clients.js';
import { openTopic } from '../layout.js';
import { destinationOf } from '../receive.js';
import { replicate } from '../send.js';
import { memoryStore } from '../store.js';
import { consumedText, messagesFor, newHost, untilCaughtUp } from './helpers.js';

console.log('4. Fail over');

const eastRows = new Map<string, string>();
const westRows = new Map<string, string>();
const east = await openTopic('east', memoryStore(eastRows));
const west = await openTopic('west', memoryStore(westRows));

// The text of a report has positions, which differ in each run. So this step prints only its code.
const { host, stop } = newHost((error) => console.log(`report: ${(error as { code?: string }).code}`));
const toWest = replicate(host, east, 'west', destinationOf(west));
await order('ordered');

// West loses a copy. The loop finds that at the next copy, or on an idle topic within ten seconds, and sends it again.
const westReplica = new Map(westRows);
await order('paid');
failOver('west', westRows, westReplica);
await order('packed');
console.log(await consumedText(west));

// East loses a message that west has. The next message gets its index, but a later position, so it is no duplicate.
const eastReplica = new Map(eastRows);
await order('shipped');
failOver('east', eastRows, eastReplica);
await order('delivered');
console.log(await consumedText(west));
stop();

async function order(value: string): Promise<void> {
  await host.wait(200);
  await produce(east, messagesFor(['anna'], value));
  await untilCaughtUp(toWest);
}

function failOver(cluster: string, rows: Map<string, string>, replica: ReadonlyMap<string, string>): void {
  console.log(`${cluster} fails over`);
  rows.clear();
  for (const [key, text] of replica) rows.set(key, text);
}
