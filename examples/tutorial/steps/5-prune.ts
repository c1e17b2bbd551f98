/** Step 5: sealed segments and old batches stay until the consumer and each destination have finished them. */
import { splitSegment } from 'isthmus/core';
import { acknowledge, consume, produce } from '../clients.js';
import { commitLayout, openTopic } from '../layout.js';
import { prune } from '../prune.js';
import { destinationOf } from '../receive.js';
import { deleteOldBatches } from '../retention.js';
import { replicate } from '../send.js';
import { memoryStore } from '../store.js';
import { messagesFor, newHost, until } from './helpers.js';

console.log('5. Prune');

const east = await openTopic('east', memoryStore());
const west = await openTopic('west', memoryStore());

// Segment 0 gets a message, and is sealed by a split.
await produce(east, messagesFor(['anna'], 'ordered'));
const layout = await east.layout();
await commitLayout(east, layout.epoch, splitSegment(layout, 0, { nowMs: Date.now() }));

// West gets the message, but the consumer of east still needs it.
const { host, stop } = newHost();
const toWest = replicate(host, east, 'west', destinationOf(west));
const sealed = (await east.layout()).segments.get(0);
await until(() => sealed !== undefined && toWest.isDrained(sealed));
await prune(east, [toWest]);
console.log(`drained: east has the segments ${[...(await east.layout()).segments.keys()]}`);

// Now the consumer finishes the segment.
await acknowledge(east, await consume(east));
await prune(east, [toWest]);
console.log(`drained and consumed: east has the segments ${[...(await east.layout()).segments.keys()]}`);

// An active segment loses its batches one by one. This step counts each batch as old.
await produce(east, messagesFor(['anna'], 'paid'));
await until(() => toWest.deletableUpTo(1) !== undefined);
await deleteOldBatches(east, [toWest], Number.POSITIVE_INFINITY);
console.log(`copied: segment 1 has deleted ${await east.firstIndex(1)} of 1 batches`);
await acknowledge(east, await consume(east));
await deleteOldBatches(east, [toWest], Number.POSITIVE_INFINITY);
console.log(`copied and consumed: segment 1 has deleted ${await east.firstIndex(1)} of 1 batches`);
stop();
