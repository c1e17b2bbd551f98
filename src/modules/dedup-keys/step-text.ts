/** The short texts of positions and steps. All numbers are in base 36. The readers throw `invalidArgument` or `invalidPosition`. */
import { checkPosition, type SourcePosition } from '../entry/index.js';
import { refuseArgument } from '../errors.js';
import { type HashRange, isRange, RING_END } from '../ring/index.js';
import type { Step } from './steps.js';

const POSITION = /^(-?[0-9a-z]{1,13})\.([0-9a-z]{1,13})(?:\.([0-9a-z]{1,4}))?$/;
const STEP = /^(?:([0-9a-z]{1,4})-)?([0-9a-z]{1,4})?:(.*)$/;
/** A `number` holds so many digits exactly. */
const EXACT_DIGITS = 10;
const EXACT_LIMIT = 36n ** 10n;

/** `ledger.entry`, or `ledger.entry.part`. With `base`, the first number is its difference from the ledger id. */
export function formatShortPosition({ ledgerId, entryId, part = RING_END }: SourcePosition, base?: bigint): string {
  const ofEntry = `${(base === undefined ? ledgerId : base - ledgerId).toString(36)}.${entryId.toString(36)}`;
  return part === RING_END ? ofEntry : `${ofEntry}.${part.toString(36)}`;
}

export function parseShortPosition(text: string, base?: bigint): SourcePosition {
  const [, ledger = '', entry = '', part] = POSITION.exec(text) ?? refuseArgument('a position', text, 'ledger.entry');
  const ledgerId = base === undefined ? parseId(ledger) : base - parseId(ledger);
  const ofEntry = { ledgerId, entryId: parseId(entry) };
  const position = part === undefined ? ofEntry : { ...ofEntry, part: Number.parseInt(part, 36) };
  checkPosition(position, text);
  return position;
}

/**
 * Each step is `start-end:position`. The start is left out if it follows the step before. The end is left out too, if the width is also the
 * same. The first step follows an imaginary step that ends before `keys`, and is as wide.
 */
export function formatSteps(steps: readonly Step[], keys: HashRange, base: bigint): string[] {
  let expected = keys;
  return steps.map(({ range, position }) => {
    const start = range.start === expected.start ? '' : `${range.start.toString(36)}-`;
    const end = start === '' && range.end === expected.end ? '' : range.end.toString(36);
    expected = rangeAfter(range);
    return `${start}${end}:${formatShortPosition(position, base)}`;
  });
}

export function parseSteps(texts: readonly string[], keys: HashRange, base: bigint): Step[] {
  let expected = keys;
  return texts.map((text) => {
    const [, start, end, position = ''] = STEP.exec(text) ?? refuseArgument('a step', text, 'start-end:position');
    const range = {
      start: start === undefined ? expected.start : Number.parseInt(start, 36),
      end: end === undefined ? expected.end : Number.parseInt(end, 36),
    };
    if (range.start < expected.start || range.end > keys.end || !isRange(range)) {
      refuseArgument('a step', text, 'for a range after that of the step before');
    }
    expected = rangeAfter(range);
    return { range, position: parseShortPosition(position, base) };
  });
}

function rangeAfter({ start, end }: HashRange): HashRange {
  return { start: end + 1, end: end + 1 + end - start };
}

function parseId(text: string): bigint {
  if (text.length <= EXACT_DIGITS) return BigInt(Number.parseInt(text, 36));
  if (text.startsWith('-')) return -parseId(text.slice(1));
  return parseId(text.slice(0, -EXACT_DIGITS)) * EXACT_LIMIT + parseId(text.slice(-EXACT_DIGITS));
}
