/** One instance of `isthmus run`, under a service manager that starts it again. */

import type { Supervisor, SupervisorSettings, SupervisorStatus } from '../../../src/index.js';
import { answerOperators } from '../../../src/pulsar/cli/operator-requests.js';
import type { StatusDocument } from '../../../src/pulsar/cli/status/index.js';
import { type Loop, Process } from '../machine/loop.js';
import type { Connections, Product } from './product.js';

/** The service manager kills a process that has not stopped after this time. */
const STOP_MS = 30_000;

export class Program {
  /** True if it has gone on after a gap in a source without a report. */
  hasPassedGap = false;
  /** When each earlier process of this name has ended. */
  readonly endedAtMs: number[] = [];
  private process: Process | undefined;
  private supervisor: Supervisor | undefined;
  private connections: Connections | undefined;
  private isHungForEver = false;

  constructor(
    private readonly loop: Loop,
    private readonly product: Pick<Product, 'connect' | 'supervisor'> & {
      settings(process: string): SupervisorSettings;
      statusOf?(process: string, supervisor: Supervisor): StatusDocument;
    },
    readonly name: string,
  ) {}

  /** What the memory budget of the running process counts. All its clusters share that budget. */
  get heldBytes(): number {
    const [cluster] = this.connections?.values() ?? [];
    return cluster?.client.memory?.heldBytes ?? 0;
  }

  start(): void {
    const { loop, name } = this;
    if (this.isHungForEver) return;
    loop.trace(() => `${name} starts`);
    this.process = new Process(loop, name);
    this.process.after(0, () => {
      const connections = this.product.connect(name);
      this.connections = connections;
      this.supervisor = this.product.supervisor(name, connections);
      void this.follow(this.supervisor, connections);
      this.supervisor.start();
    });
  }

  /** Ends the process, and starts a new one `downMs` after its end. Does nothing while no process runs. */
  restart(how: 'killed' | 'hostLost' | 'stopped', downMs: number): void {
    const { loop, process, supervisor } = this;
    if (process === undefined || this.isHungForEver) return;
    this.process = undefined;
    this.supervisor = undefined;
    this.connections = undefined;
    const end = () => {
      if (process.state === 'dead') return;
      loop.trace(() => `${this.name} has ended`);
      this.endedAtMs.push(loop.nowMs);
      process.kill(how === 'hostLost');
      loop.after(downMs, () => this.start());
    };
    if (how !== 'stopped' || supervisor === undefined) return end();
    process.after(0, () => void supervisor.stop().then(() => process.after(0, end)));
    loop.after(STOP_MS, end);
  }

  suspend(ms: number): void {
    const { process } = this;
    process?.suspend();
    if (ms === Number.POSITIVE_INFINITY) this.isHungForEver = true;
    else this.loop.after(ms, () => this.isHungForEver || process?.resume());
  }

  /** Calls `onStatus` within the same millisecond, unless the process is down, stopping or suspended. */
  askStatus(onStatus: (status: SupervisorStatus) => void): void {
    const { process, supervisor } = this;
    if (process?.state === 'running' && supervisor !== undefined) process.after(0, () => onStatus(supervisor.status()));
  }

  /** Applies the present configuration. */
  reload(): void {
    const { process, supervisor } = this;
    process?.after(0, () => supervisor?.change(this.product.settings(this.name)));
  }

  /** Logs the events, and answers the commands of operators as the program does. */
  private async follow(supervisor: Supervisor, connections: Connections): Promise<void> {
    const topics = { get: (name: string) => supervisor.topic(name), wake: (name: string) => supervisor.wake(name) };
    const status = () => {
      if (this.product.statusOf === undefined) throw new Error('no command of this world asks for the status');
      return this.product.statusOf(this.name, supervisor);
    };
    for await (const event of supervisor) {
      this.loop.trace(() => `${this.name} logs ${show(event)}`);
      this.hasPassedGap ||= event.type === 'replicator' && event.event.type === 'gapPassed';
      const cluster = event.type === 'clusterReady' ? connections.get(event.cluster) : undefined;
      if (cluster !== undefined) answerOperators(cluster, topics, status);
    }
  }
}

export function show(value: unknown): string {
  const plain = (_: string, member: unknown) =>
    typeof member === 'bigint' || member instanceof Error
      ? String(member)
      : member instanceof Map
        ? [...member]
        : member;
  return String(JSON.stringify(value, plain)).replaceAll('"', '');
}
