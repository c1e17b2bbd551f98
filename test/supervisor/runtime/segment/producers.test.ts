import { expect, it } from 'vitest';
import type { RemoteTopic, Send } from '../../../../src/supervisor/ports/index.js';
import { SegmentProducers } from '../../../../src/supervisor/runtime/segment/producers.js';
import { HandClock } from '../../../support/hand-clock.js';

it('if a producer throws an error, each unanswered and each later send gets an unknown result at once', async () => {
  let calls = 0;
  const send = () => {
    if (++calls === 2) throw new Error('a defect');
  };
  const remote = { open: async () => ({ type: 'opened', producer: { send } }) } as unknown as RemoteTopic;
  const timing = { clock: new HandClock(), random: { next: () => 0 } };
  const results: string[] = [];
  const producers = new SegmentProducers(remote, {} as never, timing, new Map(), (_, { type }) => results.push(type));
  await producers.open(1, 0);
  for (let i = 0; i < 3; i++) producers.send(1, {} as Send);
  expect([calls, results]).toEqual([2, ['ambiguous', 'ambiguous', 'ambiguous']]);
});
