/** The commands `pause` and `resume`. The state topic stores the pauses, so they also hold after restarts. */
import type { Direction, Operator } from '../../operate/operator.js';

const WORDS = {
  pause: { done: 'paused', unchanged: 'was paused already' },
  resume: { done: 'resumed', unchanged: 'was not paused' },
};

export async function setPause(operator: Operator, directions: readonly Direction[]): Promise<'done' | 'unchanged'> {
  let outcome: 'done' | 'unchanged' = 'unchanged';
  for (const direction of directions) if (await change(operator, direction)) outcome = 'done';
  return outcome;
}

/** Returns false if the direction was as it should be. */
async function change(operator: Operator, direction: Direction): Promise<boolean> {
  const { isDryRun, operation } = operator;
  const { topic, segments } = operation;
  const command = operation.command === 'pause' ? 'pause' : 'resume';
  const { from, to, state, store } = direction;
  const [segmentId] = segments;
  const paused = await state.paused(store);
  const parts =
    command === 'pause'
      ? [segmentId].filter((part) => !paused.has(part))
      : // Resuming the whole topic also resumes all individually paused segments.
        [...paused].filter((part) => segmentId === undefined || part === segmentId);
  const isChanged = parts.length > 0;
  if (!isDryRun) for (const part of parts) await state[command](store, part);
  if (isChanged) operator.announce(command, direction, segmentId);
  const what = segmentId === undefined ? '' : `segment ${segmentId}`;
  const { done, unchanged } = WORDS[command];
  const text = isChanged ? `${isDryRun ? `would ${command}` : done} ${what}` : `${what} ${unchanged}`;
  const staysPaused = command === 'resume' && segmentId !== undefined && paused.has(undefined);
  const whole = operator.suggest(['resume', topic, '--cluster', from, '--to', to]);
  const rest = staysPaused ? `, but the whole topic is paused. To continue: ${whole}` : '';
  operator.report(direction, `${text.trim()}${rest}`, { segmentId, isChanged });
  return isChanged;
}
