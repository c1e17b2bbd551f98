/** The main file of a thread that divides batches. It answers its jobs in their order. */
import { parentPort } from 'node:worker_threads';
import { defaultCodecs } from '../../../platform/index.js';
import { divide, type Job } from './jobs.js';

// CommonJS has no `await` at the top level.
void defaultCodecs().then((codecs) => {
  parentPort?.on('message', (job: Job) => {
    const result = divide(job, codecs);
    parentPort?.postMessage(result, [result.bytes.buffer]);
  });
});
