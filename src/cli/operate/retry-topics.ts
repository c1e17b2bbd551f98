/** A cut-over and the end of a move also apply to the retry and dead-letter topics that are moved with its topic. */
import { possibleOwners } from '../../core/selection/index.js';
import { type Job, NotApplicable } from '../jobs.js';
import type { Direction } from './session.js';

type Known = ReadonlyMap<string, readonly Direction[]>;

/** The topic whose move a retry topic follows. */
function ownerOf(known: Known, topic: string): string | undefined {
  const owner = possibleOwners(topic).find((name) => known.has(name));
  if (owner === undefined) return undefined;
  const derived = (known.get(owner) ?? []).flatMap(({ as }) =>
    as === undefined ? [] : as + topic.slice(owner.length),
  );
  return known.get(topic)?.some(({ as }) => as !== undefined && derived.includes(as)) ? owner : undefined;
}

/** Returns the retry and dead-letter topics of the named topics, unless they are named too. */
export function retryTopicsAmong(known: Known, named: readonly string[]): readonly string[] {
  const owners = new Set(named);
  const follows = (topic: string): boolean => {
    const owner = ownerOf(known, topic);
    return owner !== undefined && (owners.has(owner) || follows(owner));
  };
  return [...known.keys()].filter((topic) => !owners.has(topic) && follows(topic));
}

/**
 * Lets the job of a retry topic wait for that of its topic, because the consumers of that topic send to it until they stop. The jobs
 * must start in the order of their names.
 */
export function afterOwners(known: Known, jobs: readonly Job[]): readonly Job[] {
  const started = new Map<string | undefined, Promise<unknown>>();
  const follow = async (job: Job, report: Parameters<Job['run']>[0]) => {
    const owner = ownerOf(known, job.topic);
    await started.get(owner)?.catch((error: unknown) => {
      if (!(error instanceof NotApplicable)) throw new Error(`it is left as it is, because ${owner} has failed`);
    });
    return job.run(report);
  };
  return jobs.map((job) => ({
    ...job,
    run(report) {
      const outcome = follow(job, report);
      started.set(job.topic, outcome);
      return outcome;
    },
  }));
}
