/** The seam for work that a supervisor hosts without knowing it. `pulsarCluster` brings the classic topics as such a job. */

import { IsthmusError } from '../../../modules/errors.js';
import type { Condition, DirectionAudit, DirectionLag, LastKnown } from '../../core/health/index.js';
import type { Selection } from '../../core/selection/index.js';
import type { SupervisedCluster } from '../../ports/index.js';
import type { CheckContext } from '../operations/index.js';
import type { Context } from './context.js';
import type { SupervisedTopicStatus } from './types.js';

/** The job is a member of the port that it needs, so a host that wraps its cluster cannot keep the port and lose the job. */
export interface PortWithJob {
  readonly job: (clusters: ReadonlyMap<string, SupervisedCluster>) => JobKind;
}

type Clusters = ReadonlyMap<string, SupervisedCluster & { readonly classicTopics?: PortWithJob }>;

export interface JobKind {
  readonly check: CheckContext['checkJob'];
  create(context: Context, owner: JobOwner): Job;
}

export interface JobOwner {
  /** The clusters that have passed their checks. */
  readonly ready: ReadonlyMap<string, SupervisedCluster>;
  selection(): Selection;
  leads(cluster: string): boolean;
}

export interface Job {
  /** Runs until the supervisor stops. */
  run(): Promise<void>;
  /** Called when the settings or a leadership have changed. */
  refresh(): void;
  topics(): readonly SupervisedTopicStatus[];
  audits(): readonly DirectionAudit[];
  lags(): readonly DirectionLag[];
  /** What a cluster had not replicated when it last answered. */
  lastKnown(cluster: string): readonly LastKnown[];
  conditions(): Iterable<Condition>;
}

/** Returns the job that the clusters bring, or a job that does nothing. */
export function jobKindOf(clusters: Clusters): JobKind {
  const [port] = classicPortsOf(clusters);
  return port?.job(clusters) ?? NO_JOB;
}

/** Throws `invalidArgument` if the settings select classic topics, and the clusters cannot replicate them. */
export function checkClassicSettings(selection: Selection, clusters: Clusters): void {
  const [entry] = selection.classicTopics?.keys() ?? [];
  if (entry === undefined || classicPortsOf(clusters).length >= 2) return;
  throw new IsthmusError('invalidArgument', `${entry}: classicTopics needs two Pulsar clusters`);
}

function classicPortsOf(clusters: Clusters): PortWithJob[] {
  return [...clusters.values()].flatMap(({ classicTopics }) => classicTopics ?? []);
}

const NO_JOB: JobKind = {
  check: async () => ({ findings: [], patterns: [], topics: [] }),
  create: () => ({
    run: async () => undefined,
    refresh: () => undefined,
    topics: () => [],
    audits: () => [],
    lags: () => [],
    lastKnown: () => [],
    conditions: () => [],
  }),
};
