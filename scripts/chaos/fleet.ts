/** The clusters of a fault run, an isthmus process beside each, and the operator's commands. */
import { execFile } from 'node:child_process';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RunCluster } from './clusters.js';
import { IsthmusProcess } from './isthmus-process.js';

/** The main files of the program. */
export interface Programs {
  readonly current: string;
  readonly previous?: string | undefined;
}

/** The time limit for a step of the run itself. It is long, because the machine may be overloaded. */
const STEP_MS = 300_000;

export class Fleet {
  readonly processes: IsthmusProcess[] = [];
  protected clusters: readonly RunCluster[] = [];
  protected readonly closing = new AbortController();

  constructor(
    readonly programs: Programs,
    readonly folder: string,
  ) {}

  /** Starts the processes. `config` has the settings that all processes and commands share. */
  async start(
    clusters: readonly RunCluster[],
    config: Readonly<Record<string, unknown>>,
    near: boolean,
  ): Promise<void> {
    this.clusters = clusters;
    writeFileSync(join(this.folder, 'operator.json'), JSON.stringify(config, undefined, 2));
    for (const { name } of clusters)
      this.processes.push(await IsthmusProcess.prepare(name, clusters, config, this.folder, near));
    for (const process of this.processes) process.start(this.programs.current);
  }

  cluster(name: string): RunCluster {
    return named(this.clusters, name);
  }

  /** The process beside a cluster. */
  process(cluster: string): IsthmusProcess {
    return named(this.processes, cluster);
  }

  get crashes(): string[] {
    return this.processes.flatMap(({ crashes }) => crashes);
  }

  /** Runs a command of isthmus on the operator's machine, whose links never fail. Rejects unless it ends with 0. */
  command(...args: readonly string[]): Promise<string> {
    const all = [this.programs.current, ...args, '--config', join(this.folder, 'operator.json')];
    // A switch has no time limit here, because it waits until the faults are over if it must.
    const options = {
      timeout: args[0] === 'switch' ? 0 : STEP_MS,
      killSignal: 'SIGKILL',
      signal: this.closing.signal,
    } as const;
    const call = `isthmus ${args.join(' ')}`;
    return new Promise((resolve, reject) => {
      execFile(process.execPath, all, options, (error, stdout, stderr) => {
        const end = error === null ? 0 : error.killed ? 'an interruption' : error.code;
        const output = `${stdout}${stderr}`.trim();
        if (!this.closing.signal.aborted) {
          const text = `${new Date().toISOString()} ${call} ended with ${end}\n${output}\n\n`;
          appendFileSync(join(this.folder, 'commands.log'), text);
        }
        if (error === null) resolve(call);
        else reject(new Error(`${call} ended with ${end}: ${output.split('\n').at(-1)}`));
      });
    });
  }

  /** Repeats an attempt until it succeeds. Rejects with its last error at the time limit of a step. */
  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    for (const endMs = Date.now() + STEP_MS; ; await sleep(1_000)) {
      try {
        return await attempt();
      } catch (error) {
        if (Date.now() > endMs || this.closing.signal.aborted) throw error;
      }
    }
  }

  /** Rejects with `failure` if the work has not ended at the time limit of a step. */
  within<T>(work: Promise<T>, failure: string): Promise<T> {
    const limit = sleep(STEP_MS, undefined, { ref: false }).then(() => {
      throw new Error(`${failure} after ${STEP_MS / 1_000} s`);
    });
    return Promise.race([work, limit]);
  }

  async close(): Promise<void> {
    this.closing.abort();
    await Promise.all(this.processes.map((process) => process.close()));
  }
}

function named<T extends { readonly name: string }>(items: readonly T[], name: string): T {
  const item = items.find((one) => one.name === name);
  if (item === undefined) throw new Error(`there is no cluster ${name}`);
  return item;
}
