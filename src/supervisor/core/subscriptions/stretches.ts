/**
 * A summary of a partition of the destination of a move: which originals each stretch of it has. It holds for every subscription,
 * so a pass need not read a stretch whose originals are all consumed, or whose acknowledgements have not changed.
 */
import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';

/** The lowest and the highest of some positions. */
export type Bounds = readonly [first: SourcePosition, last: SourcePosition];

/** The entries after the stretch before, up to `through`. */
export interface Stretch {
  readonly through: SourcePosition;
  readonly entries: number;
  readonly messages: number;
  /** The entries that the source may never have stored. */
  readonly unproven: number;
  /** By source partition. Undefined stands for the ledgers that the source had deleted. */
  readonly originals: ReadonlyMap<number | undefined, Bounds>;
}

export interface StretchLimits {
  /** The entries of a new stretch. */
  readonly entries: number;
  /** The bounds of all stretches. */
  readonly bounds: number;
}

/** The other fields of a stretch take as much space as this many bounds. */
const OVERHEAD = 2;
const MAX_STRETCHES = 256;

type Growing = { -readonly [Name in keyof Stretch]: Stretch[Name] } & { originals: Map<number | undefined, Bounds> };

/** Extends the stretches of a partition. Old ones are joined first, because most subscriptions stand near the end. */
export class Stretches {
  readonly all: Growing[];

  constructor(
    before: readonly Stretch[],
    private readonly limits: StretchLimits,
  ) {
    this.all = before.map((one) => ({ ...one, originals: new Map(one.originals) }));
  }

  add(
    through: SourcePosition,
    messages: number,
    original: { readonly position: SourcePosition; readonly partition: number | undefined } | undefined,
  ): void {
    let last = this.all.at(-1);
    if (last === undefined || last.entries >= this.limits.entries) {
      while (this.isTooLarge) this.joinTwo();
      last = { through, entries: 0, messages: 0, unproven: 0, originals: new Map() };
      this.all.push(last);
    }
    last.through = through;
    last.entries++;
    last.messages += messages;
    if (original === undefined) last.unproven++;
    else widen(last, original.partition, [original.position, original.position]);
  }

  /** Adds positions without entries for consumers. */
  addEmpty(through: SourcePosition): void {
    const last = this.all.at(-1);
    if (last !== undefined) last.through = through;
  }

  private get isTooLarge(): boolean {
    const { all, limits } = this;
    const size = all.reduce((sum, { originals }) => sum + originals.size + OVERHEAD, 0);
    return all.length >= MAX_STRETCHES || (all.length > 1 && size > limits.bounds);
  }

  /** Joins the neighbours that are the smallest share of all entries from them on. */
  private joinTwo(): void {
    const { all } = this;
    let [best, bestFraction, later] = [0, Number.POSITIVE_INFINITY, 0];
    for (let index = all.length - 2; index >= 0; index--) {
      const [first, second] = [all[index]?.entries ?? 0, all[index + 1]?.entries ?? 0];
      later += second;
      const fraction = (first + second) / (first + later);
      if (fraction <= bestFraction) [best, bestFraction] = [index, fraction];
    }
    const [[older], newer] = [all.splice(best, 1), all[best]];
    if (older === undefined || newer === undefined) return;
    for (const name of ['entries', 'messages', 'unproven'] as const) newer[name] += older[name];
    for (const [partition, bounds] of older.originals) widen(newer, partition, bounds);
  }
}

function widen({ originals }: Growing, partition: number | undefined, [first, last]: Bounds): void {
  const [low, high] = originals.get(partition) ?? [first, last];
  originals.set(partition, [hasReached(first, low) ? low : first, hasReached(high, last) ? high : last]);
}
