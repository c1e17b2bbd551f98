/** Builds the program of a broker from the manual, and starts and kills its processes. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { expect, onTestFinished } from 'vitest';
import { bundle } from '../../../support/bundle.js';
import { CLUSTER_STORE, CLUSTER_TRANSPORT } from '../manual-sql.js';
import type { BrokerSettings, Report } from './broker.js';
import { post } from './post.js';

const MAIN = `
  import { runBroker } from ${JSON.stringify(fileURLToPath(new URL('broker.ts', import.meta.url)))};
  import * as store from './store.ts';
  import * as transport from './transport.ts';
  await runBroker({ ...store, ...transport }, JSON.parse(process.argv[2]));`;

export function buildBroker(): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-three-brokers-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'store.ts'), CLUSTER_STORE);
  writeFileSync(join(folder, 'transport.ts'), CLUSTER_TRANSPORT);
  writeFileSync(join(folder, 'main.ts'), MAIN);
  return bundle(pathToFileURL(join(folder, 'main.ts')));
}

export class Broker {
  /** The reports of all its processes. */
  readonly reports: Report[] = [];
  #child: ChildProcess | undefined;

  constructor(
    private readonly script: string,
    private settings: BrokerSettings,
  ) {
    onTestFinished(() => void this.#child?.kill('SIGKILL'));
  }

  get name(): string {
    return this.settings.cluster;
  }

  start(): Promise<void> {
    const child = fork(this.script, [JSON.stringify(this.settings)], { execArgv: [] });
    this.#child = child;
    return new Promise((resolve, reject) => {
      child.once('exit', (code) => reject(new Error(`${this.name} has ended with code ${code} at its start`)));
      child.on('message', (message) => (message === 'ready' ? resolve() : this.reports.push(message as Report)));
    });
  }

  async killAndRestart(): Promise<void> {
    const child = this.#child as ChildProcess;
    expect(child.kill('SIGKILL'), `${this.name} has run until its kill`).toBe(true);
    await once(child, 'exit');
    await this.start();
  }

  async changeOver(): Promise<void> {
    await this.call('changeOver');
    this.settings = { ...this.settings, hasLoops: false };
  }

  call<Result>(name: string, ...args: unknown[]): Promise<Result> {
    return post(`http://127.0.0.1:${this.settings.port}/${name}`, args);
  }
}
