/** The moves that are cut over, but whose sources are not terminated. Only a running process keeps producers out of those. */
import type { Suggest } from '../suggest.js';
import type { TopicLine } from './document.js';
import { plural } from './words.js';

/** A command with more names is too long to read. */
const MAX_NAMED = 3;

/** A topic that is done can still be undone together with its group. */
export function unclosedAmong(topics: readonly TopicLine[]): readonly string[] {
  return topics.flatMap(({ topic, move }) =>
    move?.stage === 'done' && (move.group?.phase ?? 'done') === 'done' ? topic : [],
  );
}

/** Never suggests a pattern, because that could also cut over topics that are still being copied. */
export function unclosedLines(topics: readonly string[], suggest: Suggest): readonly string[] {
  if (topics.length === 0) return [];
  const step =
    topics.length > MAX_NAMED ? 'repeat the cut-over with --terminate' : suggest(['cutover', ...topics, '--terminate']);
  return [unclosedText(topics.length, step)];
}

export function unclosedText(count: number, step: string): string {
  const what = `${plural(count, 'move is', 'moves are')} not closed, and only isthmus run holds the fence`;
  return `${what}. Keep it running until you finish: ${step}`;
}
