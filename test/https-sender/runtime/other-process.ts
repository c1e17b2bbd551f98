/** Test fixture: a sender in a process of its own, which runs `other-process-main.ts`. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { HttpsSenderStatus } from 'isthmus/https-sender';
import type { FakeTarget } from 'isthmus/https-sender/testing';
import { onTestFinished } from 'vitest';

export type Call =
  { readonly type: 'send'; readonly payloads: readonly string[] } | { readonly type: 'flush' | 'stop' };

export interface Reply {
  readonly error?: string;
  readonly status: HttpsSenderStatus;
}

const MAIN = fileURLToPath(new URL('./other-process-main.ts', import.meta.url));

const CONTAINER = 'unshare --map-root-user --pid --kill-child';

/** True on a Linux that allows user namespaces. */
export const hasContainers = () => spawnSync('bash', ['-c', `${CONTAINER} true`]).status === 0;

interface Limits {
  /** No file can grow beyond this size, as on a full disk. */
  readonly diskKiB?: number;
  /** The process has the id 1, in a namespace of its own. */
  readonly isInContainer?: boolean;
}

/** Make one call at a time. */
export async function otherProcess({ url, caPem, credential }: FakeTarget, folder: string, limits: Limits = {}) {
  const { diskKiB, isInContainer } = limits;
  const options = JSON.stringify({ folder, remote: { url, caPem, topic: 'orders', ...credential } });
  const limit = diskKiB === undefined ? '' : `ulimit -f ${diskKiB} &&`;
  const script = `${limit} exec ${isInContainer ? CONTAINER : ''} "$0" "$@"`;
  const child = spawn('bash', ['-c', script, process.execPath, '--import', 'tsx', MAIN, options], {
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    // The limit would also cut off the files in the cache of tsx.
    env: { ...process.env, ...(diskKiB !== undefined && diskKiB < 1_024 && { TSX_DISABLE_CACHE: '1' }) },
  });
  const ended = once(child, 'exit');
  const kill = async () => {
    child.kill('SIGKILL');
    await ended;
  };
  onTestFinished(kill);
  const reply = async (): Promise<Reply> => {
    const failed = ended.then((how) => Promise.reject(new Error(`the process has ended: ${how}`)));
    const [message] = await Promise.race([once(child, 'message'), failed]);
    return message;
  };
  const call = (message: Call) => {
    child.send(message);
    return reply();
  };
  await reply();
  return {
    child,
    ended,
    kill,
    send: (...payloads: readonly string[]) => call({ type: 'send', payloads }),
    flush: () => call({ type: 'flush' }),
    stop: () => call({ type: 'stop' }),
  };
}
