/** Asks all nodes the jobs that have no topic, and joins their answers into the answer that one store would give. */
import { pageAfter, sortedByName } from '../generations/index.js';
import { type Answer, type ChangesJob, failed, type ListJob, MAX_JOBS, type ProbeJob } from '../wire/index.js';
import type { Part } from './part.js';

type Parts = readonly Pick<Part<unknown>, 'node' | 'add'>[];

/** One live node keeps the link open. A sender learns of a dead node from the failures of its topics. */
export async function joinedProbe(parts: Parts, job: ProbeJob): Promise<Answer> {
  const answers = await Promise.all(parts.map((part) => part.add(job)));
  const alive = answers.filter((answer) => answer.type === 'alive');
  if (alive.length === 0) return joinedFailure(answers);
  return {
    type: 'alive',
    delayMs: Math.max(...alive.map(({ delayMs }) => delayMs)),
    // A node forgets the joins at its restart.
    earlierJoin: alive.find(({ earlierJoin }) => earlierJoin !== undefined)?.earlierJoin,
  };
}

/**
 * The joined token has the token of each node that has answered. Unless the same nodes have named their changes as the last time, any
 * topic can have changed. The sender then checks all topics, and so finds both a dead node and the copies that a node has lost.
 */
export async function joinedChanges(parts: Parts, { since }: ChangesJob): Promise<Answer> {
  const earlier = tokensIn(since);
  const answers = await Promise.all(parts.map((part) => part.add({ kind: 'changes', since: earlier.get(part.node) })));
  const tokens = new Map<string, string>();
  const named = new Set<string>();
  let isComplete = earlier.size === parts.length;
  for (const [i, { node }] of parts.entries()) {
    const answer = answers[i] as Answer;
    const changes = answer.type === 'changed' ? answer.changes : undefined;
    // This node has no list, so neither has the cluster.
    if (answer.type === 'changed' && changes === undefined) return answer;
    if (changes !== undefined) tokens.set(node, changes.token);
    if (changes?.topics === undefined || !earlier.has(node)) isComplete = false;
    for (const topic of changes?.topics ?? []) named.add(topic);
  }
  const topics = isComplete && named.size <= MAX_JOBS ? [...named] : undefined;
  return { type: 'changed', changes: { token: JSON.stringify([...tokens]), topics } };
}

/** A token that a single store has made has no token of a node. */
function tokensIn(joined: string | undefined): Map<string, string> {
  try {
    return new Map(JSON.parse(joined ?? '[]'));
  } catch {
    return new Map();
  }
}

/** Each name has the highest generation that any node knows. The list has no digest, so a sender gets all names in each round. */
export async function joinedGenerations(parts: Parts, { after }: ListJob): Promise<Answer> {
  const answers = await Promise.all(parts.map((part) => part.add({ kind: 'listGenerations', after })));
  const pages = answers.filter((answer) => answer.type === 'listed');
  // The sender would take a part of the list for the whole, and ask again only after ten minutes.
  if (pages.length < answers.length) return joinedFailure(answers);

  // The joined page ends with the first page that ends early, because that node can have further names before those of the others.
  const [end] = sortedByName(pages.flatMap(({ topics, hasMore }) => (hasMore ? topics.slice(-1) : [])));
  const highest = new Map<string, number>();
  for (const { name, generation } of pages.flatMap(({ topics }) => topics)) {
    if (end === undefined || name <= end.name) highest.set(name, Math.max(generation, highest.get(name) ?? 0));
  }
  const page = pageAfter(sortedByName(Array.from(highest, ([name, generation]) => ({ name, generation }))), undefined);
  return { ...page, hasMore: page.hasMore || end !== undefined };
}

function joinedFailure(answers: readonly Answer[]): Answer {
  return failed(answers.flatMap((answer) => (answer.type === 'failed' ? answer.reason : [])).join('; '));
}
