/** Types shared by the simulated source, remote and cursor store of one replication direction. */

import type { Codecs, SourcePosition } from '../../../../src/modules/entry/index.js';
import type { SegmentNotice, SegmentOptions, SourceLoss } from '../../../../src/supervisor/core/replication/index.js';
import type { CursorRecord, Send } from '../../../../src/supervisor/ports/index.js';
import type { Replicator } from '../../../../src/supervisor/runtime/index.js';
import type { VirtualClock } from '../../../../src/testing/index.js';
import type { Process, ProcessHost } from '../../../../src/testing/simulator/process.js';
import type { SentMessages } from '../checks/naming.js';
import type { Truth } from '../checks/truth.js';
import type { SegmentLog } from '../cluster/log.js';
import type { Topic } from '../cluster/topic.js';
import type { MoveRules } from '../moves/rules.js';
import type { SimulationSchedule } from '../worlds/schedule.js';
import type { Claims } from './claims.js';
import type { Connection, ConnectionHost } from './connection.js';

/** One-shot faults. Each makes only the next matching call fail, such as the next read or the next cursor write. */
export type OnceFault =
  | 'readFails'
  | 'openFails'
  /** The server has opened the producer, but the answer is lost. */
  | 'openAnswerLost'
  | 'recoverFails'
  | 'writeFailsBefore'
  | 'writeFailsAfter'
  | 'acknowledgementLost'
  | 'loadFails'
  /** An update of the source's layout reaches the process when later changes have long happened. */
  | 'layoutLate';

export interface ReplicatorProcess extends Process {
  readonly name: string;
  readonly replicator: Pick<Replicator, 'hasDrained'>;
  /** The session number in the last cursor that the process wrote; undefined before the first write. */
  session: number | undefined;
  /** True if the source or remote topic was deleted and created again after the process started. */
  isOutdated: boolean;
  readonly checkedCheckpoints: Map<number, ReadonlyMap<number, SourcePosition>>;
  sentOf(segmentId: number): SentMessages;
}

type NoticeOf<Type extends SegmentNotice['type']> = { readonly segmentId: number } & Extract<
  SegmentNotice,
  { type: Type }
>;

export type LossReport = Omit<SourceLoss, 'atMs'> & { readonly segmentId: number };

export interface DirectionChecks {
  sending(process: ReplicatorProcess, connection: Connection, send: Send): void;
  writing(process: ReplicatorProcess, segmentId: number, record: CursorRecord): void;
  removing(process: ReplicatorProcess, segmentId: number): void;
  acknowledging(segmentId: number, position: SourcePosition): void;
  stopped(process: ReplicatorProcess, notice: NoticeOf<'stoppedBy'>): void;
  givenUp(process: ReplicatorProcess, notice: NoticeOf<'chunksGivenUp'>): void;
  opened(log: SegmentLog, sourceSegmentId: number): void;
  written(): void;
  /** Called when a process removes the pin, after it has read the cursors at some time since `sinceMs`. */
  releasing(process: ReplicatorProcess, sinceMs: number): void;
  readingBack(process: ReplicatorProcess, log: SegmentLog, after: SourcePosition | undefined): void;
}

export interface World {
  readonly schedule: SimulationSchedule;
  readonly codecs: Codecs;
  readonly clock: VirtualClock;
  readonly truth: Truth;
  /** Undefined unless the topic is moved. */
  readonly move: MoveRules | undefined;
  random(): number;
  delayMs(): number;
  /** Increments the statistics counter with this name. */
  count(what: string): void;
  trace(line: () => string): void;
  broken(message: string): void;
  nextProcessId(): number;
}

export interface Direction extends ProcessHost, ConnectionHost {
  readonly name: string;
  readonly world: World;
  readonly source: Topic;
  readonly remote: Topic;
  readonly options: SegmentOptions;
  /** True if several processes share the segments. Then each process must claim a segment before it replicates it. */
  readonly isShared: boolean;
  readonly claims: Claims;
  readonly quota: { refuses(log: SegmentLog): boolean };
  readonly isPaused: boolean;
  readonly checks: DirectionChecks;
  readonly losses: {
    readonly hasDiscarded: boolean;
    reported(process: ReplicatorProcess, report: LossReport): void;
  };
  /** True if the given one-shot fault is pending, so that the simulated call must fail. */
  fails(fault: OnceFault): boolean;
  written(process: ReplicatorProcess, records: ReadonlyMap<number, CursorRecord | undefined>): void;
  trace(line: () => string): void;
  /** Called when a replicator has stopped by itself, because a topic was deleted and created again. */
  stopped(process: ReplicatorProcess): void;
  /** Called when a replicator reports that a cluster has gone back in time. */
  wentBack(process: ReplicatorProcess, side: string): void;
  /** Reports a broken invariant. The message begins with the name of the invariant and a colon. */
  broken(message: string): void;
}
