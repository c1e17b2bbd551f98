/** Step 5: a sealed segment stays until the consumer and each destination have finished it. */
import { splitSegment } from 'isthmus/core';
import { acknowledge, consume, produce } from '../clients.js';
import { commitLayout, openTopic } from '../layout.js';
import { prune } from '../prune.js';
import { destinationOf } from '../receive.js';
import { replicate } from '../send.js';
import { memoryStore } from '../store.js';
import { messagesFor, newHost, untilCaughtUp } from './helpers.js';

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
await untilCaughtUp(toWest);
await prune(east, [toWest]);
console.log(`drained: east has the segments ${[...(await east.layout()).segments.keys()]}`);

// Now the consumer finishes the segment.
await acknowledge(east, await consume(east));
await prune(east, [toWest]);
console.log(`drained and consumed: east has the segments ${[...(await east.layout()).segments.keys()]}`);
stop();
