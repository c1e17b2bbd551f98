/**
 * Replaces Node's clocks, timers, random numbers, sockets and HTTP requests for the code of simulated processes. All other code
 * keeps the real ones, but cannot connect meanwhile. So the product needs no option for tests, and runs with the defaults that users get.
 */
import crypto from 'node:crypto';
import http from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';
import { LoopEvent, type Process, runningProcess } from './loop.js';
import type { Network } from './network.js';
import { SimulatedRequest } from './request.js';
import { SimulatedSocket } from './socket.js';

type Call = (...args: never[]) => unknown;

/** Runs `work` with the replacements. Only one call may be in progress. */
export async function withSimulatedNode<T>(network: Network, work: () => Promise<T>): Promise<T> {
  const undo: (() => void)[] = [];
  const replace = (owner: object, name: string, simulated: (process: Process, ...args: never[]) => unknown) => {
    const members = owner as Record<string, Call>;
    const real = members[name] as Call;
    members[name] = (...args) => {
      const process = runningProcess();
      if (process !== undefined) return simulated(process, ...args);
      // Code of a simulated process gets here if it has waited for something real, such as a file or an `import()`.
      if (owner === net || owner === http) throw new Error(`${name} was called outside of a simulated process`);
      return real.apply(owner, args);
    };
    undo.push(() => {
      members[name] = real;
    });
  };
  const cancel = (_: Process, timer: unknown) => {
    if (timer instanceof LoopEvent) timer.run = undefined;
  };

  replace(Date, 'now', ({ loop }) => loop.nowMs);
  // The half keeps the sum of both numbers from being rounded down to the millisecond before.
  const { timeOrigin } = performance;
  replace(performance, 'now', ({ loop }) => loop.nowMs + 0.5 - timeOrigin);
  // Simulated work takes no time.
  replace(performance, 'eventLoopUtilization', () => ({ idle: 0, active: 0, utilization: 0 }));
  replace(globalThis, 'setTimeout', (process, run: () => void, ms: number) => process.after(delayOf(ms), run));
  replace(globalThis, 'setImmediate', (process, run: () => void) => process.after(0, run));
  replace(globalThis, 'setInterval', (process, run: () => void, ms: number) => repeat(process, delayOf(ms), run));
  replace(globalThis, 'clearTimeout', cancel);
  replace(globalThis, 'clearInterval', cancel);
  replace(globalThis, 'clearImmediate', cancel);
  replace(AbortSignal, 'timeout', (process, ms: number) => {
    const late = new AbortController();
    process.after(ms, () => late.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError')));
    return late.signal;
  });
  replace(Math, 'random', ({ dice }) => dice.next());
  replace(crypto, 'randomUUID', ({ dice }) =>
    'xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx'.replaceAll('x', () => dice.int(0, 15).toString(16)),
  );
  replace(net, 'connect', (process, options) => new SimulatedSocket(network, process, options));
  replace(
    http,
    'request',
    (process, url: URL, { method, headers }: { method: string; headers?: { authorization?: string } }, onResponse) =>
      new SimulatedRequest(
        network,
        process,
        { url, method, token: headers?.authorization?.replace('Bearer ', '') },
        onResponse,
      ),
  );
  syncBuiltinESMExports();
  try {
    return await work();
  } finally {
    for (const restore of undo) restore();
    syncBuiltinESMExports();
  }
}

/** The first event stands for all of them: once it is cancelled, no further one runs. */
function repeat(process: Process, intervalMs: number, run: () => void): LoopEvent {
  const tick = () => {
    if (first.run === undefined) return;
    process.after(intervalMs, tick);
    run();
  };
  const first = process.after(intervalMs, tick);
  return first;
}

/** Node waits for 1 ms if a delay is out of its range. */
function delayOf(ms: number): number {
  return ms >= 1 && ms < 2 ** 31 ? Math.ceil(ms) : 1;
}
