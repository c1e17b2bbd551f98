/**
 * Repairs watches that have lost an update. A broker does not repeat an update that it has failed to build, for example during
 * an unload. So each watch is compared from time to time with the first answer of a new one.
 */
import { isDeepStrictEqual } from 'node:util';
import { ConcurrencyLimit, Timer } from '../../../platform/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import type { StreamKind } from './stream.js';
import { type Closed, SERVER_ERROR, type StreamEvents, type StreamResult } from './types.js';

export type OpenStream = <Update>(
  kind: StreamKind<Update>,
  events: StreamEvents<Update>,
) => Promise<StreamResult<Update>>;

const CHECK_MS = 15_000;
/** With many watches, the interval is this time for each watch, so that a cluster gets at most ten checks a second. */
const MS_PER_WATCH = 100;
/** The delay of the first check after a sign of a change. A segment ends a little before its layout changes. */
const AFTER_SIGN_MS = 1_000;
const MAX_CHECKS_AT_ONCE = 4;

const IGNORED = { onUpdate: () => undefined, onClosed: () => undefined };

export class CheckedWatches {
  /** For each open watch, the function that takes the name of a segment that has ended. */
  private readonly watches = new Set<(segmentTopic: string) => void>();
  private readonly checks = new ConcurrencyLimit(MAX_CHECKS_AT_ONCE);

  constructor(
    private readonly openStream: OpenStream,
    private readonly clock: Clock,
  ) {}

  /** Reports that a segment takes no more entries. A watch in whose layout it is still active is checked soon. */
  segmentEnded(segmentTopic: string): void {
    for (const onEnded of this.watches) onEnded(segmentTopic);
  }

  async open<Update>(kind: StreamKind<Update>, events: StreamEvents<Update>): Promise<StreamResult<Update>> {
    const { clock, watches } = this;
    const result = await this.openStream(kind, {
      onUpdate: (update) => receive(update),
      onClosed: (closed) => end(closed),
    });
    if (result.type !== 'opened') return result;
    let known = kind.apply(result.first, result.first);
    /** The delay before the next check while an update is overdue. It doubles with each check. */
    let urgentMs = Number.POSITIVE_INFINITY;

    const timer = new Timer(clock, () => void this.checks.run(check));
    const schedule = () => {
      timer.set(clock.now() + Math.min(urgentMs, Math.max(CHECK_MS, watches.size * MS_PER_WATCH)));
    };
    const onEnded = (segmentTopic: string) => {
      if (urgentMs < CHECK_MS || !kind.isActive?.(known, segmentTopic)) return;
      urgentMs = AFTER_SIGN_MS;
      schedule();
    };
    const receive = (update: Update) => {
      known = kind.apply(known, update);
      events.onUpdate(update);
    };
    const close = () => {
      watches.delete(onEnded);
      timer.clear();
      result.session.close();
    };
    const end = (closed: Closed) => {
      close();
      events.onClosed(closed);
    };
    const check = async () => {
      if (!watches.has(onEnded)) return;
      const before = known;
      const fresh = await this.openStream(kind, IGNORED);
      if (fresh.type === 'opened') fresh.session.close();
      if (!watches.has(onEnded)) return;
      urgentMs *= 2;
      schedule();
      // An update that has arrived during the check may be newer than its answer.
      if (known !== before) return;
      if (fresh.type === 'refused' && fresh.code === SERVER_ERROR.topicNotFound) end(fresh);
      else if (fresh.type === 'opened' && !isDeepStrictEqual(kind.apply(known, fresh.first), known))
        receive(fresh.first);
    };

    watches.add(onEnded);
    schedule();
    return { ...result, session: { close } };
  }
}
