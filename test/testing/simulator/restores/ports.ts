/** Gives a simulated process the ports of topics in memory, with a network delay on every call. */

import { messageOf } from '../../../../src/modules/errors.js';
import type {
  CursorStore,
  EntrySource,
  RemoteProducer,
  RemoteTopic,
  SendResult,
} from '../../../../src/supervisor/ports/index.js';
import { Outage, type Process } from '../../../../src/testing/simulator/process.js';

/** Runs a call on the server after one delay, and gives its result to the process after another. */
async function delayed<T>(process: Process, name: string, call: () => Promise<T>): Promise<T> {
  const { served } = await process.call(name, () => ({ served: Promise.allSettled([call()]) }));
  const [outcome] = await served;
  await new Promise<void>((resolve) => process.later(resolve));
  if (outcome.status === 'rejected') throw new Outage(messageOf(outcome.reason));
  return outcome.value;
}

/** Delays the named methods of a port. */
function delaying<Port extends object>(process: Process, port: Port, names: readonly (keyof Port & string)[]): Port {
  const methods = names.flatMap((name) => {
    const method = port[name];
    if (typeof method !== 'function') return [];
    return [[name, (...args: unknown[]) => delayed(process, name, async () => method.apply(port, args))]];
  });
  return { ...port, ...Object.fromEntries(methods) };
}

/** Yields the latest layout after a delay. A dead process gets none. */
async function* late<T>(process: Process, layouts: AsyncIterable<T>): AsyncGenerator<T> {
  for await (const layout of layouts) {
    await new Promise<void>((resolve) => process.later(resolve));
    yield layout;
  }
}

export function delayedSource(process: Process, source: EntrySource): EntrySource {
  const names = ['lastPosition', 'acknowledged', 'backlog', 'holds', 'deletedUpTo', 'read', 'acknowledge'] as const;
  return {
    ...delaying(process, source, names),
    layouts: (signal) => late(process, source.layouts(signal)),
  };
}

export function delayedCursors(process: Process, cursors: CursorStore): CursorStore {
  return delaying(process, cursors, ['load', 'write']);
}

export function delayedRemote(process: Process, remote: RemoteTopic): RemoteTopic {
  const open: RemoteTopic['open'] = async (source, segmentId, onResult) => {
    const [there, back] = [inOrder(process), inOrder(process)];
    const answer = (result: SendResult) => back(() => process.isAlive && onResult(result));
    const result = await remote.open(source, segmentId, answer);
    if (result.type !== 'opened') return result;
    const server = result.producer;
    const close = () => there(() => void server.close());
    if (process.isAlive) process.onDeath.push(close);
    else close();
    const producer: RemoteProducer = {
      send: (send) => process.begins('send') && there(() => server.send(send)),
      barrier: () => delayed(process, 'barrier', () => server.barrier()),
      close: () => new Promise((resolve) => there(() => void server.close().then(() => process.later(resolve)))),
    };
    return { ...result, producer };
  };
  const { pin } = remote;
  return {
    ...delaying(process, { ...remote, open }, ['open', 'watermark', 'holds']),
    ...(pin && { pin: delaying(process, pin, ['position', 'end']) }),
    layouts: (signal) => late(process, remote.layouts(signal)),
  };
}

/** Returns a function that runs its tasks after a delay each, and in order. */
function inOrder({ host }: Process): (task: () => unknown) => void {
  let lastMs = 0;
  return (task) => {
    lastMs = Math.max(lastMs, host.clock.nowMs + host.delayMs());
    host.clock.schedule(lastMs - host.clock.nowMs, task);
  };
}
