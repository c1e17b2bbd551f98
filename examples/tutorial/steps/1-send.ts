/** Step 1: two loops copy a topic in both directions, between clusters with different segments. */
import { produce } from '../clients.js';
import { openTopic } from '../layout.js';
import { destinationOf } from '../receive.js';
import { replicate } from '../send.js';
import { memoryStore } from '../store.js';
import { consumedText, countsText, messagesFor, newHost, shapeText, untilCaughtUp } from './helpers.js';

console.log('1. Send and receive');

// Both clusters have a boundary at 0x8000. West has another at 0x4000, between the keys carla and anna.
const east = await openTopic('east', memoryStore(), [0x8000]);
const west = await openTopic('west', memoryStore(), [0x4000, 0x8000]);
console.log(`east has ${await shapeText(east)}, and west has ${await shapeText(west)}`);

// Each cluster has a producer.
await produce(east, messagesFor(['carla', 'anna', 'dan', 'lena'], 'ordered'));
await produce(west, messagesFor(['ben'], 'ordered'));

// Start a loop for each direction. Both clusters are in this process, so a function call is the transport.
const { host, stop } = newHost();
const toWest = replicate(host, east, 'west', destinationOf(west));
const toEast = replicate(host, west, 'east', destinationOf(east));
await untilCaughtUp(toWest);
await untilCaughtUp(toEast);
stop();

console.log(await consumedText(east));
console.log(await consumedText(west));
console.log(`to west: ${countsText(toWest)}; to east: ${countsText(toEast)}`);
