/** A log that a release has begun to forward, and that today's code continues. Never change its records. */
import { setImmediate } from 'node:timers/promises';
import type * as Forwarding from 'isthmus/forwarding';

export type Spans = Pick<typeof Forwarding, 'admitSpan' | 'forwardLog'>;
export type Layout = Awaited<ReturnType<Forwarding.Destination<number>['layout']>>;

/** The position of the first record. It is too large for a number. */
export const FIRST = 2n ** 70n;

/** A record is its index in the log. Those with an even index belong to segment 0, both by range and by partition. */
export const FORMAT = {
  hashOf: (index: number) => (index % 2 === 0 ? 2 : 40_001),
  positionOf: (index: number) => FIRST + BigInt(index),
};

interface Copy {
  readonly sender: Spans;
  readonly receiver: Spans;
  readonly layout: Layout;
  /** By segment. The copy changes them. */
  readonly windows: Forwarding.SourceWindow[];
  readonly cursor: Forwarding.SourceLog<number>['cursor'];
  /** The log ends after so many records. */
  readonly count: number;
  /** This segment fails for each offer with records, and the copy is then aborted. */
  readonly down?: number;
}

/** Returns the type of the result, and the records that this call has stored. */
export async function copyLog({ sender, receiver, layout, windows, cursor, count, down }: Copy) {
  const stored: number[] = [];
  const signal = { aborted: false };
  const log: Forwarding.SourceLog<number> = {
    source: 'till',
    cursor,
    async read(after) {
      const records = [...Array(count).keys()].filter((index) => FORMAT.positionOf(index) > after);
      return { records, bytes: records.length, ended: true };
    },
    saveCursor: () => undefined,
  };
  const destination: Forwarding.SpanDestination<number> = {
    ...FORMAT,
    layout: async () => layout,
    async storeSpan(offer) {
      if (offer.segmentId === down && offer.records.length > 0) throw new Error('down');
      const host = { ...FORMAT, nowMs: 1_700_000_000_000 };
      const { records = [], window, answer } = receiver.admitSpan(offer, windows[offer.segmentId], host);
      windows[offer.segmentId] = window;
      stored.push(...records);
      return answer;
    },
  };
  const onError = () => {
    signal.aborted = true;
  };
  const { type } = await sender.forwardLog(log, destination, { wait: () => setImmediate(), onError, signal });
  return { type, stored: stored.sort() };
}
