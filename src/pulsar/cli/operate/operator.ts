/** A command at work on one topic: its clusters, its output, and its requests to the running processes. */

import { pollUntil, sharedAbortController, systemClock } from '../../../platform/index.js';
import type { Layout } from '../../../supervisor/core/index.js';
import { askMembers } from '../../adapter/cluster/index.js';
import type { Call } from '../arguments.js';
import type { Config } from '../config/index.js';
import type { Facts, Report } from '../jobs.js';
import type { CommandNotice, DirectionRequest } from '../operator-requests.js';
import type { Suggest } from '../suggest.js';
import { clusterNamed } from '../targets.js';
import type { Direction, OperatedCluster, Session } from './session.js';

export type { Direction };

type Pair = Pick<Direction, 'from' | 'to' | 'as'>;

const POLL_MS = 500;

export class Operator {
  /** Never aborts: a command that changes a cluster runs to its end. */
  readonly signal = sharedAbortController().signal;
  /** The call, with the name of this topic in place of a pattern. */
  readonly operation: Call & { readonly topic: string };
  readonly config: Config;
  readonly isDryRun: boolean;
  readonly log: Report['log'];
  readonly progress: Report['progress'];
  readonly suggest: Suggest;

  constructor(
    readonly session: Session,
    topic: string,
    readonly output: Report,
  ) {
    this.operation = { ...session.call, topic };
    this.config = session.config;
    this.isDryRun = output.isDryRun;
    this.log = output.log;
    this.progress = output.progress;
    this.suggest = session.call.suggest;
  }

  /** Prints what the command has done in one direction. */
  report({ from, to }: Pair, text: string, facts?: Facts): void {
    this.log(`${this.operation.topic}, ${from} -> ${to}: ${text}`);
    if (facts !== undefined) this.output.add({ from, to, ...facts });
  }

  /** Lets the running processes log the command and its sender. */
  announce(command: CommandNotice['command'], { from, to, state }: Direction, segmentId?: number): void {
    const notice = {
      command,
      topic: this.operation.topic,
      from,
      to,
      ...(segmentId === undefined ? {} : { segmentId }),
    };
    if (!this.isDryRun) this.session.announce(state, notice);
  }

  cluster(name: string): OperatedCluster {
    return clusterNamed(name, this.session.clusters);
  }

  /** Checks that the source has the named segments. Each cluster has its own segment ids, so only one source is allowed. */
  async checkSegments(directions: readonly Direction[]): Promise<void> {
    const { segments } = this.operation;
    if (segments.length === 0) return;
    const [source = '', ...others] = new Set(directions.map(({ from }) => from));
    if (others.length > 0) {
      const options = [source, ...others].map((name) => `--cluster ${name}`);
      throw new Error(`each cluster has its own segments, so add ${options.join(' or ')}`);
    }
    // A cluster that does not answer can have the records of another source.
    if (this.operation.cluster === undefined && this.session.leftOut.length > 0)
      throw new Error('each cluster has its own segments, and not all clusters answer, so add --cluster NAME');
    const layout = await this.layout(
      source,
      directions.some(({ as }) => as !== undefined),
    );
    const missing = segments.find((segmentId) => !layout.segments.has(segmentId));
    if (missing === undefined) return;
    throw new Error(`${source} has no segment ${missing}. It has ${[...layout.segments.keys()].join(', ')}`);
  }

  async layout(cluster: string, mayBeClassic = false): Promise<Layout> {
    const [{ admin }, { topic }] = [this.cluster(cluster), this.operation];
    let layout = await admin.scalableLayout(topic);
    if (layout.type === 'notFound' && mayBeClassic) layout = await admin.layout(`persistent://${topic}`);
    if (layout.type === 'ok') return layout.value;
    throw new Error(`the segments on ${cluster} cannot be read: ${layout.reason}`);
  }

  /** Sends a request to all processes that replicate a direction, and returns their answers. */
  async ask<Answer>(
    { from, state, store }: Direction,
    asked: Omit<DirectionRequest, 'process' | 'topic' | 'from'>,
  ): Promise<readonly Answer[]> {
    return (await askMembers(state, store, { ...asked, topic: this.operation.topic, from })) as Answer[];
  }

  withPolicies(clusters: Iterable<OperatedCluster>): Promise<Config> {
    return this.session.withPolicies(clusters);
  }

  /** Returns true as soon as the condition holds, or false if it does not hold in time. */
  within(timeoutMs: number, holds: () => Promise<boolean>): Promise<boolean> {
    return pollUntil(systemClock, holds, { intervalMs: POLL_MS, timeoutMs, signal: this.signal });
  }
}
