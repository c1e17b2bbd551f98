/** Reads and writes the source position: the property that says which entry, or part of one, a copy was made from. */
import { IsthmusError, show } from '../errors.js';

/** A position in a source segment. `part` is the part number of a re-batched entry, absent for a whole entry. */
export interface SourcePosition {
  /** The ledger id, 0..2^63-1. */
  readonly ledgerId: bigint;
  /** The entry id, 0..2^63-1. */
  readonly entryId: bigint;
  /** Identifies one part of a re-batched entry, 0..0xFFFF. */
  readonly part?: number;
}

/** The highest id of a ledger or an entry. A position with this entry id stands for the end of its ledger. */
export const LAST_ID = (1n << 63n) - 1n;
const FORM = /^(\d{1,19}):(\d{1,19})(?::(\d{1,5}))?$/;

/**
 * Formats a position as `ledger:entry` or `ledger:entry:part`. Throws `invalidPosition` if a number is out of range.
 *
 * @example
 * ```ts
 * formatSourcePosition({ ledgerId: 7n, entryId: 3n }); // '7:3'
 * ```
 */
export function formatSourcePosition(position: SourcePosition): string {
  checkPosition(position);
  const { ledgerId, entryId, part } = position;
  return part === undefined ? `${ledgerId}:${entryId}` : `${ledgerId}:${entryId}:${part}`;
}

/** @internal */
export function copyPosition({ ledgerId, entryId, part }: SourcePosition): SourcePosition {
  return part === undefined ? { ledgerId, entryId } : { ledgerId, entryId, part };
}

/** The position of an entry as text, `ledger:entry`. It is the same for all parts of the entry. */
export function entryKey({ ledgerId, entryId }: SourcePosition): string {
  return `${ledgerId}:${entryId}`;
}

/**
 * Parses a source position, `ledger:entry` or `ledger:entry:part` in decimal. Throws `invalidPosition` for any other text.
 *
 * @example
 * ```ts
 * const { ledgerId, entryId } = parseSourcePosition('7:3'); // 7n and 3n
 * ```
 */
export function parseSourcePosition(text: string): SourcePosition {
  const match = FORM.exec(text);
  if (match === null) {
    throw new IsthmusError(
      'invalidPosition',
      `source position ${show(text)}: must be ledger:entry or ledger:entry:part in decimal numbers`,
    );
  }
  const [, ledger, entry, part] = match as unknown as [string, string, string, string | undefined];
  const position: SourcePosition = {
    ledgerId: BigInt(ledger),
    entryId: BigInt(entry),
    ...(part === undefined ? {} : { part: Number(part) }),
  };
  checkPosition(position, text);
  return position;
}

/** Caches the formatted `ledger:` prefix, because consecutive entries usually have the same ledger id. */
let lastLedgerId: bigint | undefined;
const ledgerText = new Uint8Array(24);
let ledgerLength = 0;

/**
 * Writes a position's text to `target`, which needs 45 bytes of space, and returns its length. This runs for every forwarded
 * entry, so it avoids bigint arithmetic for ids of up to 53 bits. Throws `invalidPosition`. @internal
 */
export function writePosition(target: Uint8Array, position: SourcePosition | string): number {
  if (typeof position !== 'string' && isLedgerReady(position?.ledgerId)) {
    const entryId = Number(position.entryId);
    const { part } = position;
    if (isSmallId(position.entryId, entryId) && (part === undefined || isPart(part))) {
      for (let i = 0; i < ledgerLength; i++) target[i] = ledgerText[i] as number;
      const at = writeDecimal(target, ledgerLength, entryId);
      if (part === undefined) return at;
      target[at] = COLON;
      return writeDecimal(target, at + 1, part);
    }
  }
  if (typeof position === 'string') parseSourcePosition(position);
  const text = typeof position === 'string' ? position : formatSourcePosition(position);
  for (let i = 0; i < text.length; i++) target[i] = text.charCodeAt(i);
  return text.length;
}

/** Caches the decimal text of a ledger id. Returns false if the id is invalid or needs more than 53 bits. */
function isLedgerReady(ledgerId: bigint): boolean {
  if (lastLedgerId !== undefined && ledgerId === lastLedgerId) return true;
  const value = Number(ledgerId);
  if (!isSmallId(ledgerId, value)) return false;
  ledgerLength = writeDecimal(ledgerText, 0, value);
  ledgerText[ledgerLength++] = COLON;
  lastLedgerId = ledgerId;
  return true;
}

const COLON = 0x3a;
const ZERO = 0x30;

function isSmallId(id: unknown, value: number): boolean {
  return typeof id === 'bigint' && value >= 0 && value <= Number.MAX_SAFE_INTEGER;
}

function writeDecimal(target: Uint8Array, at: number, value: number): number {
  let digits = 1;
  for (let bound = 10; value >= bound; bound *= 10) digits++;
  let rest = value;
  let to = at + digits;
  // Fast integer division works only up to 31 bits, so use floating-point division until the remaining value fits.
  for (; rest > 0x7fffffff; rest = Math.floor(rest / 10)) target[--to] = ZERO + (rest % 10);
  let small = rest | 0;
  while (to > at) {
    const tenth = (small / 10) | 0;
    target[--to] = ZERO + small - tenth * 10;
    small = tenth;
  }
  return at + digits;
}

function isPart(part: number): boolean {
  return Number.isInteger(part) && part >= 0 && part <= 0xffff;
}

/** Throws `invalidPosition` unless all numbers of a position are in range. The message shows `shown`. @internal */
export function checkPosition(position: SourcePosition, shown: unknown = position): void {
  if (typeof position?.ledgerId !== 'bigint' || typeof position.entryId !== 'bigint') {
    const hint = typeof position === 'string' ? '; parseSourcePosition reads a text' : '';
    throw new IsthmusError(
      'invalidPosition',
      `source position ${show(shown)}: ledger and entry ids must be bigint${hint}`,
    );
  }
  const { ledgerId, entryId, part } = position;
  if (ledgerId < 0n || ledgerId > LAST_ID || entryId < 0n || entryId > LAST_ID) {
    throw new IsthmusError('invalidPosition', `source position ${show(shown)}: ids must be 0..2^63-1`);
  }
  if (part !== undefined && !isPart(part)) {
    throw new IsthmusError(
      'invalidPosition',
      `source position ${show(shown)}: the part must be an integer of 0..0xFFFF`,
    );
  }
}
