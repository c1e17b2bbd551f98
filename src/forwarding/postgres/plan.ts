/** Decides what one transaction writes. */
import { type AdmitSpanOptions, admitSpans, type SpanOffer, type SpansAdmission } from '../core/index.js';
import { type Change, changesOf, PLACE, type Place, type Row, windowsOf } from './rows.js';

export interface Plan<Item> extends Pick<SpansAdmission<Item>, 'batches' | 'answers'> {
  readonly changes: readonly Change[];
}

/** The rows that `planOf` needs. */
export function sourcesOf<Item>(offers: readonly SpanOffer<Item>[]): string[] {
  const sources = new Set([PLACE]);
  for (const { source, parents = [] } of offers) {
    sources.add(source);
    for (const parent of parents) sources.add(parent.source);
  }
  return [...sources];
}

export function planOf<Item>(
  offers: readonly SpanOffer<Item>[],
  rows: readonly Row[],
  place: Place,
  host: AdmitSpanOptions<Item>,
): Plan<Item> {
  const { batches, windows, answers } = admitSpans(offers, windowsOf(rows, place), host);
  return { batches, answers, changes: windows.length === 0 ? [] : changesOf(rows, windows, place) };
}

/**
 * The changes in the usual case, in which the window of each shard stands just before its first offer. An offer that may
 * open a window is no such case. A wrong guess would lock its row, which uses a transaction id even if nothing changes.
 */
export function expectedChanges<Item>(offers: readonly SpanOffer<Item>[], host: AdmitSpanOptions<Item>): Change[] {
  const moving = offers
    .filter(({ after, upTo, isFirst }) => after !== upTo && !isFirst)
    .map((offer) => ({ ...offer, records: [] }));
  const openers = moving.map((offer) => ({ ...offer, upTo: offer.after, isFirst: true, parents: [], ended: false }));
  const { windows } = admitSpans<Item>(openers, [], host);
  const states = new Map(windows.map(({ source, floors }) => [source, floors]));
  return admitSpans<Item>(moving, windows, host).windows.map(({ source, floors, seenAtMs }) => ({
    source,
    before: states.get(source),
    state: floors,
    seenAtMs,
  }));
}

export function areSame(some: readonly Change[], others: readonly Change[]): boolean {
  const bySource = new Map(others.map((change) => [change.source, change]));
  const hasMatch = ({ source, before, state }: Change): boolean => {
    const other = bySource.get(source);
    return other?.state === state && other.before === before;
  };
  return some.length === others.length && some.every(hasMatch);
}
