/** Step 3: two layout controllers agree on the segments and on their buckets. */
import { type LayoutPeer, layoutPeerOf, startController } from '../controller.js';
import { openTopic } from '../layout.js';
import { memoryStore } from '../store.js';
import type { Topic } from '../topic.js';
import { newHost, shapeText, until } from './helpers.js';

console.log('3. Converge');

const { host, stop } = newHost();
const east = await openTopic('east', memoryStore());
const west = await openTopic('west', memoryStore());

// Both controllers are in this process, so they call each other directly.
const running = new Map<string, LayoutPeer>();
function peer(name: string): LayoutPeer {
  return { exchange: (request) => running.get(name)?.exchange(request) ?? Promise.reject(`${name} is down`) };
}
const onEast = await startController(host, east, new Map([['west', peer('west')]]));
running.set('east', layoutPeerOf(onEast));
const onWest = await startController(host, west, new Map([['east', peer('east')]]));
running.set('west', layoutPeerOf(onWest));
await until(() => onEast.status()?.peers[0]?.ackedEpoch !== undefined);

// One cluster is enough to add a boundary.
onEast.operate({ type: 'split', segmentId: await firstSegment(east) });
await show('east splits');
onWest.operate({ type: 'rebucket', segmentId: await firstSegment(west), splits: [0x8000] });
await show('west adds a bucket');

// All clusters must agree to remove a boundary.
onWest.operate({ type: 'rebucket', segmentId: await firstSegment(west), splits: [] });
await show('west wants one bucket');
onEast.operate({ type: 'rebucket', segmentId: await firstSegment(east), splits: [] });
await show('east wants one bucket');
onEast.operate({ type: 'merge', boundary: 0x8000 });
await show('east wants a merge');
onWest.operate({ type: 'merge', boundary: 0x8000 });
await show('west wants a merge');
stop();

async function firstSegment(topic: Topic): Promise<number> {
  return (await topic.layout()).active[0]?.segmentId ?? 0;
}

/** Prints the shape, as soon as both controllers have finished. */
async function show(event: string): Promise<void> {
  await host.wait(20);
  const isIdle = () => [onEast, onWest].every((controller) => controller.status()?.changing === false);
  await until(async () => isIdle() && (await shapeText(east)) === (await shapeText(west)));
  console.log(`${event}: both have ${await shapeText(east)}`);
}
