/** Shows that the histories of the careless host can fail: each row takes one duty out of the queue. */
import * as fc from 'fast-check';
import type * as Module from 'isthmus/send-queue';
import { expect, it } from 'vitest';
import { buildModule, timesFound } from '../../mutants/mutated.js';
import { detailsOf } from '../../support/property-details.js';
import { arbHistory, play } from './careless-host.js';

it.each([
  ['chain its offers', 'planner', 'this.#previous.set(segmentId, position);\n    return', 'return', 'lost'],
  ['read watermarks', 'planner', 'window.watermark(source.producer)', 'undefined', 'stalled|duplicated'],
  ['read floors', 'planner', 'window.floors(source.producer)', '[]', 'duplicated'],
  ['read part indexes', 'planner', '(watermark.part ?? RING_END)', 'RING_END', 'lost'],
  ['re-batch a partly stored batch', 'planner', ' || done.length > 0 ||', ' ||', 'stalled|duplicated'],
  ['plan all batches again at a start', 'queue', 'planned: 0', 'planned: this.#attempt?.planned ?? 0', 'stalled'],
  ['distrust a missing response', 'queue', "type === 'stored'", "type === undefined || type === 'stored'", 'lost'],
  ['distrust a gap', 'queue', "type === 'stored'", "type === 'gap' || type === 'stored'", 'lost'],
  ['ask for a start after a failure', 'queue', 'this.#attempt = undefined;', '', 'stalled'],
  ['ignore responses to an earlier start', 'queue', 'taken.attempt !== this.#attempt || ', '', 'lost'],
  ['wait for all parts', 'queue', 'slot.unconfirmed--', 'slot.unconfirmed = 0', 'lost'],
  ['wait for its parents', 'queue', ' || !this.#areParentsDrained()', '', 'reordered'],
  ['wait for the end of a parent', 'queue', 'this.#hasEnded && ', '', 'reordered'],
  ['wait for its grandparents', 'queue', ' && this.#areParentsDrained()', '', 'reordered'],
])('a history finds the harm of a send queue that does not %s', async (what, name, from, to, harm) => {
  const change = { what, file: `replication/send-queue/${name}.ts`, from, to };
  expect(timesFound(change)).toBe(1);
  const { SendQueue } = await buildModule<typeof Module>('src/replication/send-queue/index.ts', change);
  const property = fc.property(arbHistory, (history) => play(SendQueue, history));
  const { errorInstance } = await detailsOf(property, { seed: 1, numRuns: 5_000, endOnFailure: true });
  expect(String(errorInstance)).toMatch(new RegExp(`^Error: (${harm})$`));
});
