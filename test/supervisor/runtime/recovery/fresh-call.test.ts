import { setImmediate as turn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { FreshCall } from '../../../../src/supervisor/runtime/recovery/fresh-call.js';

it('callers that ask during a call share the next one, and never get the older result', async () => {
  const mayEnd = Promise.withResolvers<void>();
  let calls = 0;
  const shared = new FreshCall(async () => {
    const number = ++calls;
    await mayEnd.promise;
    return number;
  });
  const first = shared.next();
  await turn();
  const later = [shared.next(), shared.next()];
  mayEnd.resolve();
  expect(await Promise.all([first, ...later])).toEqual([1, 2, 2]);
});
