import { expect, it } from 'vitest';
import { Demands } from '../../../../src/pulsar/adapter/remote/demands.js';

it('a stored chunk does not show that a topic takes other entries of its size', () => {
  const demands = new Demands();
  const raise = (bytes: number, isChunk: boolean) =>
    demands.raise({ messages: 1, delayMs: 0, isPlain: true, bytes, isChunk });
  expect([raise(9_000, true), raise(5_000, false), raise(5_000, false)]).toEqual([true, true, false]);
});
