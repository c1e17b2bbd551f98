import * as fc from 'fast-check';
import { SendQueue } from 'isthmus/send-queue';
import { it } from 'vitest';
import { arbHistory, play } from './careless-host.js';

const numRuns = process.env.ISTHMUS_CASES === 'all' ? 50_000 : 400;

it('the send queues of a careless host store each message once, in the order of its key', {
  timeout: 1_800_000,
}, async () => {
  await fc.assert(
    fc.property(arbHistory, (history) => play(SendQueue, history)),
    { numRuns },
  );
});
