/** A short text that stands for a list of generations, so that two clusters can compare their lists without the names. */
import type { TopicId } from '../store.js';

/** Two hashes of 32 bits, with different odd factors. Clusters compare their digests, so other factors would make them send all names. */
const FACTORS = [0x9e3779b1, 0x85ebca77];

/** The order of the list does not matter, so it needs no sorting. */
export function digestOf(topics: readonly TopicId[]): string {
  const sums = FACTORS.map((factor) => topics.reduce((sum, topic) => (sum + hashOf(topic, factor)) >>> 0, 0));
  return [topics.length, ...sums].join('-');
}

/** It hashes code units, because UTF-8 has no form for a lone surrogate. */
function hashOf({ name, generation }: TopicId, factor: number): number {
  let hash = mix(name.length, factor);
  for (let i = 0; i < name.length; i++) hash = mix(hash ^ name.charCodeAt(i), factor);
  // Without the last rounds, a rise of one generation and a fall of another could cancel each other in the sum.
  return mix(mix(mix(hash ^ generation, factor), factor), factor);
}

function mix(value: number, factor: number): number {
  const product = Math.imul(value, factor);
  return product ^ (product >>> 15);
}
