/** Asks brokers in turn, without waiting for the timeout of a hung broker. */
import { systemTimer } from '../../../platform/index.js';

const PATIENCE_MS = 500;

/** Starts the next attempt when the last one has failed or is slow. Returns the first result, or rejects with the first failure. */
export function firstResponse<Response>(attempts: readonly (() => Promise<Response>)[]): Promise<Response> {
  return new Promise((resolve, reject) => {
    const waiting = [...attempts];
    const failures: unknown[] = [];
    let cancel = (): void => undefined;

    function startNext(): void {
      cancel();
      const attempt = waiting.shift();
      if (attempt === undefined) return;
      cancel = systemTimer(PATIENCE_MS, startNext);
      attempt().then(succeed, fail);
    }
    function succeed(response: Response): void {
      cancel();
      waiting.length = 0;
      resolve(response);
    }
    function fail(error: unknown): void {
      failures.push(error);
      if (failures.length === attempts.length) reject(failures[0]);
      startNext();
    }
    startNext();
  });
}
