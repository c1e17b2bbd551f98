/** Reads ranges of one topic again and again. A short range keeps its reader for the next one, because a new reader costs more. */
import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import { backgroundTimer, withSignals, withTimeLimit } from '../../../platform/index.js';
import type { StoredEntry } from '../../../supervisor/ports/index.js';
import type { ProbePlace } from './evidence.js';
import { Feed } from './feed.js';
import { type ReadBackWait, readBack } from './range.js';

interface Range {
  readonly after: SourcePosition | undefined;
  readonly through: SourcePosition;
  /** Called if an open transaction holds entries back. The read then ends. */
  readonly onHeldBack?: (() => void) | undefined;
}

const SHORT_ENTRIES = 50n;
/** A kept reader prefetches 32 KB. */
const BUFFER = { bufferBytes: 8 * 1024 * 1024, bufferRatio: () => 1 / 256 };
/** The acknowledgements of a reader only let the broker delete ledgers, so one of this many reads sends them. */
const ACKNOWLEDGE_EVERY = 8;
const TIMES = { keptMs: 15_000, promptMs: 2_000, stalledMs: 30_000 };

export class RepeatedReads {
  private kept: { readonly feed: Feed; readonly at: SourcePosition; readonly cancel: () => void } | undefined;
  private shortReads = 0;

  constructor(private readonly place: ProbePlace) {}

  /** Closes the reader that is kept. */
  async close(): Promise<void> {
    const { kept } = this;
    this.kept = undefined;
    kept?.cancel();
    await kept?.feed.close();
  }

  /** Visits the entries of a range until `visit` returns false. */
  async read(range: Range, visit: (entry: StoredEntry) => boolean, signal: AbortSignal): Promise<void> {
    const { place, kept } = this;
    const { after, through, onHeldBack } = range;
    if (!isShort(after, through)) {
      const stalled = new AbortController();
      const onWaiting = ({ waitedMs, reason }: ReadBackWait) =>
        waitedMs < TIMES.stalledMs || stalled.abort(new Error(`${place.topic}: ${reason}`));
      const patient = { ...place, segmentId: 0, waitingAfterMs: TIMES.promptMs, onWaiting };
      return withSignals([signal, stalled.signal], async (reading) => {
        for await (const entries of readBack(patient, range, reading)) if (!entries.every(visit)) return;
      });
    }
    // A reader gets to a later position only by reading all entries before it.
    const near = kept && isShort(kept.at, after) ? kept : undefined;
    near?.cancel();
    this.kept = undefined;
    const feed = near?.feed ?? new Feed({ ...place, ...BUFFER, isSealed: async () => false });
    feed.deferAcknowledgements(++this.shortReads % ACKNOWLEDGE_EVERY > 0);
    const visitAll = (entries: readonly StoredEntry[]) =>
      entries.every((entry) => !isAfter(entry.position, through) && visit(entry))
        ? entries.at(-1)?.position
        : undefined;
    let at = after;
    const read = async (reading: AbortSignal) => {
      while (at !== undefined && isAfter(through, at)) {
        const limits = { maxEntries: Number(through.entryId - at.entryId), maxBytes: BUFFER.bufferBytes };
        at = visitAll((await feed.read(at, { through, onHeldBack, signal: reading, ...limits })).entries);
      }
    };
    try {
      signal.throwIfAborted();
      const buffered = at === undefined ? [] : feed.readBuffered(at, Number(through.entryId - at.entryId));
      if (buffered.length > 0) at = visitAll(buffered);
      if (at !== undefined && isAfter(through, at)) await withTimeLimit(place.clock, TIMES.stalledMs, read, signal);
    } catch (error) {
      void feed.close();
      throw error;
    }
    const close = () => {
      if (this.kept?.feed === feed) this.kept = undefined;
      void feed.close();
    };
    this.kept = { feed, at: through, cancel: backgroundTimer(TIMES.keptMs, close) };
  }
}

function isShort(after: SourcePosition | undefined, through: SourcePosition | undefined): boolean {
  return (
    through !== undefined && after?.ledgerId === through.ledgerId && through.entryId - after.entryId <= SHORT_ENTRIES
  );
}
