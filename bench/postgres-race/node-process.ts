/** Controls a process of node.ts. Wait for each call before the next one. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import type { Stage } from '../race/stage.js';
import type { Call, NodeCommands } from './node.js';

export class NodeProcess {
  readonly #child: ChildProcess;
  readonly #ended = new AbortController();

  /** The process ends with the stage. */
  constructor(stage: Stage, nodeFlags: readonly string[]) {
    this.#child = fork(new URL('node.js', import.meta.url), { execArgv: [...nodeFlags], serialization: 'advanced' });
    this.#child.once('exit', () => this.#ended.abort(new Error('the process of a cluster has ended')));
    stage.addServer(this.#child);
  }

  call<Name extends keyof NodeCommands>(
    name: Name,
    ...values: Parameters<NodeCommands[Name]>
  ): ReturnType<NodeCommands[Name]> {
    const response = once(this.#child, 'message', { signal: this.#ended.signal });
    this.#child.send({ name, values } satisfies Call);
    return response.then(([{ result }]) => result) as ReturnType<NodeCommands[Name]>;
  }
}
