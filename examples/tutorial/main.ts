/** The steps of docs/library/tutorial.md. All state is in two files, in a temporary folder. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatShape, joinShapes } from 'isthmus/join-lattice';
import { nextShape } from 'isthmus/merge-rule';
import { replicateThroughSplits } from './in-flight.js';
import { applyShape, coldMarksOf, currentShape, shapeFrom } from './layout.js';
import { produce } from './produce.js';
import { type Copy, receive } from './receive.js';
import { replicate } from './replicate.js';
import { type Message, openStore, type Store } from './store.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-tutorial-'));
const east = openStore('east', join(folder, 'east.json'));
const west = openStore('west', join(folder, 'west.json'));

class Crash extends Error {}

console.log('1. Two layouts');
applyShape(east, shapeFrom([0, 0x8000, 0xc000]));
applyShape(west, shapeFrom([0, 0x4000, 0x8000]));
printShapes();

console.log('\n2. A batch that does not fit');
produce(east, [
  { key: 'carla', value: 'ordered' },
  { key: 'anna', value: 'ordered' },
]);
replicate(east, west, send);

console.log('\n3. A crash');
produce(east, [
  { key: 'carla', value: 'paid' },
  { key: 'anna', value: 'paid' },
]);
crashAfterFirstCopy();
replicate(east, west, send);

console.log('\n4. Convergence');
// Each cluster joins its own shape with the shape of its peer.
applyShape(east, joinShapes(currentShape(east), currentShape(west)));
applyShape(west, joinShapes(currentShape(west), currentShape(east)));
printShapes();

console.log('\n5. A verbatim batch');
produce(east, [
  { key: 'anna', value: 'shipped' },
  { key: 'ben', value: 'ordered' },
]);
replicate(east, west, send);

console.log('\n6. A merge');
const cold = [0x4000];
// The boundary stays while west needs it.
applyMergeRule(east, cold, west, []);
printShapes();
// Now both clusters have marked it.
applyMergeRule(east, cold, west, cold);
printShapes();

console.log('\n7. A crash during a merge');
produce(east, [
  { key: 'carla', value: 'shipped' },
  { key: 'ben', value: 'paid' },
]);
crashAfterFirstCopy();
applyMergeRule(west, cold, east, []);
printShapes();
replicate(east, west, send);

console.log('\nA consumer on west reads');
for (const key of ['anna', 'ben', 'carla']) console.log(textOf(consume(key)));

console.log('\n8. Many copies in flight');
await replicateThroughSplits(east, west);
printShapes();
for (const key of ['dan', 'eve', 'lena']) console.log(`${key}: ${consume(key).map(({ value }) => value)}`);
rmSync(folder, { recursive: true });

function applyMergeRule(local: Store, unneededHere: number[], peer: Store, unneededThere: number[]): void {
  const localShape = currentShape(local);
  const peerShape = currentShape(peer);
  const { shape } = nextShape({
    local: localShape,
    localMarks: coldMarksOf(localShape, unneededHere),
    peers: [{ cluster: peer.cluster, shape: peerShape, coldMarks: coldMarksOf(peerShape, unneededThere) }],
    unheard: [], // the clusters that have not reported their shapes yet
    foldLimit: 64, // the most segments that this cluster accepts
  });
  applyShape(local, shape);
}

function send(copy: Copy): void {
  const result = receive(west, copy);
  const kind = copy.offer.position.part === undefined ? 'verbatim batch' : 'part';
  console.log(`${kind} for segment ${copy.segmentId} (${textOf(copy.messages)}): ${result}`);
}

/** The replicator keeps nothing in memory between calls, so an exception has the effect of a crash. */
function crashAfterFirstCopy(): void {
  try {
    replicate(east, west, (copy) => {
      send(copy);
      throw new Crash();
    });
  } catch (error) {
    if (!(error instanceof Crash)) throw error;
    console.log('the replicator crashes');
  }
}

function consume(key: string): Message[] {
  const messages = west.read().flatMap(({ batches }) => batches.flat());
  return messages.filter((message) => message.key === key);
}

function printShapes(): void {
  console.log(`east: ${formatShape(currentShape(east))}; west: ${formatShape(currentShape(west))}`);
}

function textOf(messages: readonly Message[]): string {
  return messages.map(({ key, value }) => `${key} ${value}`).join(', ');
}
