/** The position of each batch of a run. A text is one position, and a number stands for so many further entry ids. */
import {
  formatSourcePosition,
  isAfter,
  parseSourcePosition,
  type SourcePosition,
} from '../../../modules/entry/index.js';
import { checkInteger, checkList, refuseArgument } from '../../../modules/errors.js';
import type { CopyRun } from '../../send-queue/internal.js';
import { type Run, runOf } from './runs.js';

/** Batches with consecutive entry ids. */
export interface PositionSpan {
  readonly first: SourcePosition;
  readonly count: number;
}

function formatPositions(batches: readonly { readonly position: SourcePosition }[]): (string | number)[] {
  const positions: (string | number)[] = [];
  let last: SourcePosition | undefined;
  let following = 0;
  for (const { position } of batches) {
    const isWhole = position.part === undefined && last?.part === undefined;
    if (isWhole && position.ledgerId === last?.ledgerId && position.entryId === last.entryId + 1n) following++;
    else {
      if (following > 0) positions.push(following);
      positions.push(formatSourcePosition(position));
      following = 0;
    }
    last = position;
  }
  if (following > 0) positions.push(following);
  return positions;
}

export function runWithPositions(run: CopyRun<unknown>): Run {
  return run.batches.length > 1 ? { ...runOf(run), positions: formatPositions(run.batches) } : runOf(run);
}

/** Throws unless the positions rise from the first to the last batch of the run, which has at least one batch. */
export function spansOf({ offer, count = 1, first = offer.position, positions = [first] }: Run): PositionSpan[] {
  checkList('the positions of a run', positions);
  const spans: PositionSpan[] = [];
  let last: SourcePosition | undefined;
  let total = 0;
  for (let i = 0; i < positions.length; i++) {
    const start = parseSourcePosition(positions[i] as string);
    const hasMore = typeof positions[i + 1] === 'number' && start.part === undefined;
    const following = hasMore ? checkInteger('a count in the positions of a run', positions[++i], 1, count) : 0;
    if (!isAfter(start, last)) refuseArgument('the positions of a run', positions, 'rising');
    spans.push({ first: start, count: 1 + following });
    last = following === 0 ? start : { ledgerId: start.ledgerId, entryId: start.entryId + BigInt(following) };
    total += 1 + following;
  }
  if (
    total !== count ||
    positions[0] !== first ||
    last === undefined ||
    formatSourcePosition(last) !== offer.position
  ) {
    refuseArgument('the positions of a run', positions, `${count} positions from ${first} to ${offer.position}`);
  }
  return spans;
}

export function* positionsIn(spans: readonly PositionSpan[]): Iterable<SourcePosition> {
  for (const { first, count } of spans) {
    for (let i = 0; i < count; i++) yield { ...first, entryId: first.entryId + BigInt(i) };
  }
}
