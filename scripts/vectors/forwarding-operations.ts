/** The operations of forwarding.json. */
import {
  admitOffer,
  admitSpan,
  admitSpans,
  type BatchOffer,
  type HashRange,
  inheritWindows,
  type SourceBatch,
  type SourceWindow,
  type SpanOffer,
} from 'isthmus/forwarding';
import { offersOf, targetsOf } from '../../src/forwarding/core/internal.js';

export interface RecordJson {
  readonly hash?: number | undefined;
  readonly position: string;
}

interface Admitted<Offer> {
  readonly offer: Offer;
  readonly window?: SourceWindow | undefined;
  readonly nowMs: number;
}

const hashOf = ({ hash }: RecordJson) => hash;
const positionOf = ({ position }: RecordJson) => BigInt(position);

export const FORWARDING_OPERATIONS = {
  divideBatch: (input: { readonly batch: SourceBatch<RecordJson>; readonly layout: Parameters<typeof targetsOf>[0] }) =>
    offersOf(input.batch, targetsOf(input.layout), hashOf),
  admitOffer: ({ offer, window, nowMs }: Admitted<BatchOffer<RecordJson>>) =>
    admitOffer(offer, window, { hashOf, nowMs }),
  admitSpan: ({ offer, window, nowMs }: Admitted<SpanOffer<RecordJson>>) =>
    admitSpan(offer, window, { hashOf, positionOf, nowMs }),
  admitSpans: (input: {
    readonly offers: readonly SpanOffer<RecordJson>[];
    readonly windows: readonly SourceWindow[];
    readonly nowMs: number;
  }) => admitSpans(input.offers, input.windows, { hashOf, positionOf, nowMs: input.nowMs }),
  inheritWindows: (input: { readonly windows: readonly SourceWindow[]; readonly range: HashRange }) =>
    inheritWindows(input.windows, input.range),
};
