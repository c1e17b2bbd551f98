/** The seam for work that a supervisor hosts without knowing it. The published `createSupervisor` plugs in the classic topics. */
import type { Condition, DirectionAudit, DirectionLag, LastKnown } from '../../core/health/index.js';
import type { Selection } from '../../core/selection/index.js';
import type { SupervisedCluster } from '../../ports/index.js';
import type { CheckContext } from '../operations/index.js';
import type { Context } from './context.js';
import type { SupervisedTopicStatus } from './types.js';

export interface JobKind {
  /** Throws `invalidArgument` if the clusters cannot serve the settings. */
  checkSettings(selection: Selection): void;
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
