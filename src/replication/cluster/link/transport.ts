/** Sends one request, and returns each failure as a value. */
import type { Outcome } from '../../../modules/tasks/index.js';
import { type Answer, formatRequest, type LoadedJob, parseResponse } from '../wire/index.js';
import type { LinkOptions } from './options.js';

export async function carry<Data>(
  options: LinkOptions<Data>,
  jobs: readonly LoadedJob<Data>[],
): Promise<Outcome<Answer[]>> {
  try {
    return { value: parseResponse(await options.send(formatRequest(options.from, options.to, jobs)), jobs) };
  } catch (cause) {
    return { cause };
  }
}
