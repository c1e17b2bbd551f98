/** The implementation that the laws of the dedup keys test, and the terms in which they speak. */
import * as fc from 'fast-check';
import type { Acceptance, DedupFloor, Offer, OfferAnswer, SegmentIdentity } from '../../modules/dedup-keys/internal.js';
import { formatSourcePosition, type SourcePosition } from '../../modules/entry/index.js';
import { contains, type HashRange, RING_END } from '../../modules/ring/index.js';
import { arbSourcePosition } from '../positions.js';
import { checkEqual } from '../suite/index.js';
import type { TestedFrontiers } from './tested-frontier.js';

/** The methods of `DedupWindow` that the laws call. Each may answer with a promise, and so may `commit`. */
export interface TestedWindow {
  offer(producer: string, offer: Offer): OfferAnswer | Promise<OfferAnswer>;
  /** The state of the window as any JSON value. */
  snapshot(): unknown;
  /** Without this method, the law of the floors checks only that no message is lost. */
  floors?(producer: string): readonly DedupFloor[] | Promise<readonly DedupFloor[]>;
  /** Without this method, no checksum is checked. */
  checksum?(producer: string): number | undefined | Promise<number | undefined>;
}

/** An implementation of `isthmus/dedup-keys`. Its functions may answer with a promise. */
export interface DedupKeys<Window extends TestedWindow = TestedWindow> {
  producerKey(sourceCluster: string, source: SegmentIdentity): string | Promise<string>;
  readonly DedupWindow: {
    new (): Window;
    restore(snapshot: unknown): Window | Promise<Window>;
    inherit(parents: readonly { readonly window: Window; readonly range: HashRange }[]): Window | Promise<Window>;
  };
  /** Without it, the laws of the frontier are left out. */
  readonly Frontier?: TestedFrontiers | undefined;
}

/** `open` has the indexes of the entries that begin a chunked message which stays incomplete, in ascending order. */
export function offersOf(positions: readonly SourcePosition[], open: readonly number[]): Offer[] {
  const completeTo = positions[(open[0] ?? 0) - 1] ?? null;
  return positions.map((position, i) => {
    const incomplete = positions.filter((_, j) => j <= i && open.includes(j));
    return { position, previous: undefined, ...(incomplete.length > 0 && { completeTo, incomplete }) };
  });
}

export function hasMessage(
  { range, watermark, incomplete = [] }: DedupFloor,
  hash: number,
  position: SourcePosition,
): boolean {
  return contains(range, hash) && rank(position) <= rank(watermark) && !incomplete.map(rank).includes(rank(position));
}

/** The positions of some entries of a source segment, in order. */
export function arbEntries(minLength = 1): fc.Arbitrary<readonly SourcePosition[]> {
  return fc
    .uniqueArray(arbSourcePosition({ parts: 'never' }), { minLength, maxLength: 6, selector: rank })
    .map((positions) => positions.toSorted((a, b) => (rank(a) < rank(b) ? -1 : 1)));
}

/** One number that orders positions. A whole entry ends where its last part ends. */
export function rank({ ledgerId, entryId, part = RING_END }: SourcePosition): bigint {
  return (ledgerId << 80n) | (entryId << 16n) | BigInt(part);
}

export async function expectAnswer(
  window: TestedWindow,
  offer: Offer,
  type: OfferAnswer['type'],
  producer = 'a',
): Promise<OfferAnswer> {
  const answer = await window.offer(producer, offer);
  checkEqual(answer.type, type, `the answer to ${formatSourcePosition(offer.position)} is wrong`);
  return answer;
}

export async function store(answer: OfferAnswer): Promise<void> {
  await (answer as Acceptance).commit();
}

/** The window after a restart of its broker. */
export async function reopened<Window extends TestedWindow>(keys: DedupKeys<Window>, window: Window): Promise<Window> {
  return keys.DedupWindow.restore(JSON.parse(JSON.stringify(await window.snapshot())));
}
