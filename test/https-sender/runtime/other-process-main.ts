/** Runs a sender with the options in its argument, and makes the calls that the parent process sends. */
import { createHttpsSender } from '../../../src/https-sender/index.js';
import type { Call } from './other-process.js';

const sender = createHttpsSender(JSON.parse(process.argv[2] ?? ''));

process.on('message', async (call: Call) => {
  try {
    if (call.type === 'send') await Promise.all(call.payloads.map((payload) => sender.send({ payload })));
    else await sender[call.type]();
    process.send?.({ status: sender.status() });
  } catch (error) {
    process.send?.({ error: `${error}`, status: sender.status() });
  }
});
process.send?.({ status: sender.status() });
