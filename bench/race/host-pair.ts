/** Two processes of a host on Node. The race controls them through their IPC channels. */
import { fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { StartPair } from './pair.js';
import type { HostKind } from './rows.js';
import type { Call, Commands, HostSettings, Notice } from './servers/control.js';
import type { Stage } from './stage.js';

export function hostPair(kind: HostKind, nodeFlags: readonly string[]): StartPair {
  return async (stage) => {
    const east = new Server(stage, nodeFlags, { cluster: 'east', folder: stage.folder, kind });
    const west = new Server(stage, nodeFlags, { cluster: 'west', folder: stage.folder, kind });
    const [eastPort, westPort] = await Promise.all([east.call('listen'), west.call('listen')]);
    await Promise.all([
      east.call('start', await stage.linkTo(westPort)),
      west.call('start', await stage.linkTo(eastPort)),
    ]);
    return {
      fill: (heat) => east.call('fill', heat),
      async copy(heat) {
        await west.call('prepare', heat);
        await Promise.all([east.call('copy', heat), west.call('untilStored', heat)]);
      },
      check: (heat) => west.call('check', heat),
      produce: (topic, unit) => east.call('produce', topic, unit),
      subscribe(topic, onUnit) {
        west.onUnit = onUnit;
        return west.call('subscribe', topic);
      },
    };
  };
}

class Server {
  onUnit: (() => void) | undefined;
  readonly #send: (call: Call) => void;
  readonly #waiting = new Map<number, (result: unknown) => void>();
  readonly #ended: Promise<never>;
  #lastId = 0;

  constructor(stage: Stage, nodeFlags: readonly string[], settings: HostSettings) {
    const program = settings.kind === 'tutorial' ? 'tutorial-server' : 'file-server';
    const file = fileURLToPath(new URL(`../../dist/bench/race/${program}.js`, import.meta.url));
    const child = fork(file, [JSON.stringify(settings)], { execArgv: [...nodeFlags], serialization: 'advanced' });
    stage.addServer(child);
    this.#send = (call) => child.send(call);
    // A command that fails ends the process, which prints the error.
    this.#ended = new Promise((_, reject) => {
      child.on('error', reject).once('exit', () => reject(new Error(`${settings.cluster} has ended`)));
    });
    child.on('message', (notice: Notice) => {
      if (notice.type === 'unit') return this.onUnit?.();
      this.#waiting.get(notice.id)?.(notice.result);
      this.#waiting.delete(notice.id);
    });
  }

  call<Name extends keyof Commands>(name: Name, ...values: Parameters<Commands[Name]>): ReturnType<Commands[Name]> {
    const id = ++this.#lastId;
    const result = new Promise((resolve) => this.#waiting.set(id, resolve));
    this.#send({ id, name, values });
    return Promise.race([result, this.#ended]) as ReturnType<Commands[Name]>;
  }
}
