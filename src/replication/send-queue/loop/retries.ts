/** Decides what follows a failed attempt of a copier: a pause, smaller requests, a report, or the verdict that one batch blocks the segment. */
import { isSameEntry } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import type { MessageHashes } from '../../../modules/re-batcher/index.js';
import { type Attempt, type AttemptOutcome, hasFailed } from './attempt.js';
import { type Obstacle, UnwritableDestination } from './blockade.js';
import type { Blockage, OutgoingRequest } from './copy-outbox.js';
import { textOf } from './evidence.js';
import type { LoopRun } from './loop-run.js';
import type { QueueReader } from './queue-reader.js';
import { FAILURES_TO_SUSPECT, type RequestSize } from './request-size.js';
import type { Shared } from './shared.js';
import type { SourceSegment } from './source-segment.js';

/** A layout change refuses copies for a moment. So many failed attempts in a row take 6 to 11 s, and show a lasting fault. */
const LASTING_FAILURES = 8;
/** Slow attempts show a lasting fault after this time. */
const LASTING_MS = 30_000;
/** A loop that keeps its batches pauses only to save traffic: for a millisecond for each byte of the batch that fails. */
const PAUSE_MS_PER_BYTE = 1;
/** Until its pause is so long, which takes some minutes, such a loop retries as in an outage. */
const LEAST_OWN_PAUSE_MS = 60_000;

/** In a cluster with two senders, the slower one leaves a segment to the other for so long. Otherwise both would send each copy. */
const GIVE_WAY_MS = 500;

export class Retries<Data, Message extends MessageHashes> {
  /** The failed attempts since the last one that has stored a copy. */
  #failures = 0;
  /** The attempts in a row whose failure can be due to a batch, and the end of the first of them. */
  #suspicion: { readonly failures: number; readonly sinceMs: number } | undefined;

  constructor(
    private readonly shared: Shared<Data, Message>,
    private readonly source: SourceSegment<Data, Message>,
    private readonly run: LoopRun,
    private readonly size: RequestSize,
    private readonly reader: Pick<QueueReader<Data, Message>, 'firstUnconfirmed'>,
    private readonly onBlocked: () => void,
  ) {}

  /** Requests that were in flight together can have failed because of each other. The next attempt shows that, with one request. */
  takeLoneFailure(request: OutgoingRequest<Data>, cause: unknown, isOversized: boolean): AttemptOutcome {
    const { runs, count, bytes } = request;
    if (count === 1) this.size.suspect(bytes);
    const lone = count === 1 ? runs[0]?.offer.position : undefined;
    const outcome: AttemptOutcome =
      cause instanceof UnwritableDestination
        ? { type: 'unwritable' }
        : { type: 'callFailed', alone: lone && { cause, bytes } };
    if (this.shared.owner !== undefined && this.source.blockade.isAt(lone)) return outcome;
    const hint = isOversized
      ? ` for ${bytes} bytes of one key, which cannot be divided, or of a batch that cannot be opened, so the transport must accept them`
      : '';
    this.run.report('callFailed', `store has failed${hint}`, {
      cause,
      ...(lone !== undefined && { upTo: textOf(lone) }),
    });
    return outcome;
  }

  async pauseAfter(attempt: Attempt, blockage: Blockage | undefined): Promise<void> {
    const { outcome } = attempt;
    const isSecond = outcome?.type === 'secondSender' || (outcome?.type === 'refused' && outcome.answer === 'partial');
    if (isSecond && this.shared.owner !== undefined) await this.run.sleep(GIVE_WAY_MS);
    if (!hasFailed(attempt) && blockage === undefined) return;
    this.#failures = attempt.hasStored ? 1 : this.#failures + 1;
    const before = attempt.hasStored ? undefined : this.#suspicion;
    const suspicion = { failures: (before?.failures ?? 0) + 1, sinceMs: before?.sinceMs ?? this.run.nowMs };
    this.#suspicion = outcome?.type === 'unwritable' ? undefined : suspicion;
    await this.#pauseAfterFailure(attempt, blockage, this.#failures);
  }

  async #pauseAfterFailure(attempt: Attempt, blockage: Blockage | undefined, failures: number): Promise<void> {
    const { outcome } = attempt;
    const alone = outcome?.type === 'callFailed' ? outcome.alone : undefined;
    const obstacle = this.#obstacleOf(attempt, blockage);
    if (this.shared.owner !== undefined) {
      const hasCallFailed = outcome?.type === 'callFailed' || outcome?.type === 'unwritable';
      if (obstacle !== undefined) this.#block(obstacle);
      // A link finds the size of its requests itself, so smaller requests would not help.
      else if (hasCallFailed && failures >= FAILURES_TO_SUSPECT) this.size.shrink();
    } else if (obstacle !== undefined && alone !== undefined) {
      const pauseMs = Math.min(
        this.source.blockade.take(obstacle, this.size, this.run.nowMs),
        alone.bytes * PAUSE_MS_PER_BYTE,
      );
      if (pauseMs >= LEAST_OWN_PAUSE_MS) return this.run.sleep(pauseMs);
    }
    if (blockage !== undefined) {
      this.run.report('blocked', 'the next batch cannot be sent', { cause: blockage.cause });
    } else if (outcome?.type === 'refused') {
      // A split of the destination needs only a new view.
      if (failures === 1 && obstacle === undefined) return;
      const problem = `segment ${outcome.segmentId} of the destination keeps answering "${outcome.answer}"`;
      if (failures >= LASTING_FAILURES) this.run.report('refused', problem);
    }
    await this.run.backOff(failures);
  }

  /** Returns undefined unless the attempt has failed because of one batch. */
  #obstacleOf(attempt: Attempt, blockage: Blockage | undefined): Obstacle | undefined {
    const { blockade } = this.source;
    const { rejection } = blockade;
    blockade.rejection = undefined;
    const position = this.reader.firstUnconfirmed;
    if (position === undefined) return undefined;
    // A rejection for an earlier copier of this segment can arrive late.
    if (rejection !== undefined && isSameEntry(rejection.position, position)) return rejection;
    // A rejected part also stops the earlier parts for other segments. Small requests bring those first.
    if (rejection !== undefined) this.size.shrink();
    if (!hasFailed(attempt) && blockage?.of === 'batch') return { position, reason: messageOf(blockage.cause) };
    const alone = attempt.outcome?.type === 'callFailed' ? attempt.outcome.alone : undefined;
    if (alone === undefined || attempt.hasStored || this.#suspicion === undefined) return undefined;
    const { failures, sinceMs } = this.#suspicion;
    const keepsFailing = failures >= LASTING_FAILURES || this.run.nowMs - sinceMs >= LASTING_MS;
    if (!keepsFailing && !blockade.isAt(position)) return undefined;
    return { position, reason: `store keeps failing for this batch: ${messageOf(alone.cause)}` };
  }

  #block(obstacle: Obstacle): void {
    const { blockade } = this.source;
    const isNew = !blockade.isAt(obstacle.position);
    this.size.shrink();
    blockade.take(obstacle, this.size, this.run.nowMs);
    const upTo = textOf(obstacle.position);
    const problem = `the batch ${upTo} blocks its segment until it passes or is skipped: ${obstacle.reason}`;
    if (isNew) this.run.report('blocked', problem, { upTo });
    if (!this.run.isOver) this.onBlocked();
  }
}
