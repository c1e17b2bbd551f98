/** Step 2: a new segment inherits the windows of its parents, so a retry after a split is no duplicate. */
import { splitSegment } from 'isthmus/core';
import type { ReplicationDestination } from 'isthmus/send-queue';
import { produce } from '../clients.js';
import { commitLayout, openTopic } from '../layout.js';
import type { Batch } from '../message.js';
import { destinationOf } from '../receive.js';
import { replicate } from '../send.js';
import { memoryStore } from '../store.js';
import { consumedText, messagesFor, newHost, shapeText, untilCaughtUp } from './helpers.js';

console.log('2. Split and merge');

const east = await openTopic('east', memoryStore());
const west = await openTopic('west', memoryStore());
await produce(east, messagesFor(['anna', 'dan'], 'ordered'));

// West stores the first request, and then splits. The network loses its response.
const receiver = destinationOf(west);
const overNetwork: ReplicationDestination<Batch> = {
  describe: receiver.describe,
  async store(request) {
    const response = await receiver.store(request);
    const layout = await west.layout();
    if (layout.active.length > 1) return response;
    await commitLayout(west, layout.epoch, splitSegment(layout, 0, { nowMs: Date.now() }));
    throw new Error('the response is lost');
  },
};

// The loop reports the failure, asks what the new segments have, and sends only what they lack.
const { host, stop } = newHost((error) => console.log(String(error)));
const toWest = replicate(host, east, 'west', overNetwork);
await untilCaughtUp(toWest);
await produce(east, messagesFor(['anna', 'dan'], 'paid'));
await untilCaughtUp(toWest);
stop();

console.log(`west has ${await shapeText(west)}`);
console.log(await consumedText(west));
