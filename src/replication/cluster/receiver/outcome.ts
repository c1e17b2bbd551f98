/** Says what the answer to a job means for the status of the receiver. */
import type { Answer, Job, Refusal } from '../wire/index.js';

export function newCopiesOf(job: Job, answer: Answer): number {
  if (answer.type === 'refilled') return answer.state === 'stored' ? answer.copies : 0;
  if (job.kind !== 'store' || answer.type !== 'stored') return 0;
  return job.runs.reduce((sum, { count = 1 }, index) => (answer.answers[index] === 'stored' ? sum + count : sum), 0);
}

/** Returns undefined for a success, and for the answers that occur between healthy clusters. */
export function reasonOfRefusal(job: Job, answer: Answer): string | undefined {
  // An exchange carries no message, and fails in each process that runs no `replicateCluster`.
  if (job.kind === 'exchange') return undefined;
  switch (answer.type) {
    case 'stored':
      return answer.rejected?.reason;
    case 'failed':
      return answer.isBusy ? undefined : answer.reason;
    case 'missing':
    case 'deleted':
    case 'otherGeneration':
      // After a brief question, the sender asks again, and offers to create the topic.
      if (job.kind === 'describe' && job.isBrief && answer.type === 'missing') return undefined;
      if (job.kind === 'refill' && job.create === undefined && answer.type === 'missing') return undefined;
      return 'generation' in job ? describeMismatch(job.generation, answer) : undefined;
    default:
      return undefined;
  }
}

function describeMismatch(ofSender: number, { type, generation }: Refusal): string {
  if (type === 'missing') return `this cluster does not have the topic: create it in generation ${ofSender}`;
  return `the sender has generation ${ofSender} of the topic, and this cluster is at generation ${generation}`;
}
