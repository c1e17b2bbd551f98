import type { Codecs } from '../../../modules/entry/index.js';
import type { PollQuota } from '../../core/poll-quota.js';
import type { MemoryBudget } from '../../core/replication/index.js';
import type { Clock, Random, SupervisedCluster } from '../../ports/index.js';
import type { DivisionThreads } from '../division/threads.js';
import type { SharedLink } from '../segment/shared-link.js';
import type { SharedLimit } from '../shared-limit.js';
import type { Admission } from './admission.js';
import type { Place, SupervisorEvent, SupervisorOptions } from './types.js';

/** The resources that all parts of one supervisor share. */
export interface Context {
  readonly clock: Clock;
  readonly random: Random;
  /** Aborts when the supervisor begins to stop. */
  readonly stopping: AbortSignal;
  readonly options: Pick<SupervisorOptions, 'replicator' | 'controller' | 'trace' | 'nearCluster' | 'sleepAfterMs'>;
  readonly slowPath: SharedLimit;
  readonly threads?: DivisionThreads | undefined;
  /** The rate limit of each destination cluster. */
  readonly rates: ReadonlyMap<string, SharedLimit>;
  /** The link to each destination cluster. */
  readonly links: ReadonlyMap<string, SharedLink>;
  readonly memory: MemoryBudget;
  /** Limits how often the topics that lag ask for their backlogs. */
  readonly laggingPolls: PollQuota;
  readonly clusters: ReadonlyMap<string, SupervisedCluster>;
  /** The clusters whose topics start in turns, by name. */
  readonly admissions: ReadonlyMap<string, Admission>;
  /** The number of replicated topics that the supervisor has found so far. */
  topicCount(): number;
  codecs(): Promise<Codecs>;
  emit(event: SupervisorEvent): void;
}

/** Makes a call that is not repeated, and reports its failure as an event. Never rejects. */
export async function reportFailure(context: Context, place: Place, call: () => unknown): Promise<void> {
  try {
    await call();
  } catch (error) {
    context.emit({ type: 'failed', place, error });
  }
}
