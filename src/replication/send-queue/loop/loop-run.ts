/** The tasks of the loop, or of one job in it, with their reports. */
import { messageOf } from '../../../modules/errors.js';
import { type TaskHost, Tasks, type Time } from '../../../modules/tasks/index.js';
import { ReadTurns } from './read-turns.js';
import type { ReplicationReport } from './status.js';

type Facts = Pick<ReplicationReport, 'after' | 'upTo' | 'cause'>;

/** These reports last until the job succeeds again. The others report an event. */
const FAILURES: readonly ReplicationReport['code'][] = ['callFailed', 'callOverdue', 'refused', 'blocked'];

/** A link watches its own requests, and can hold a call back for its rate or for its turn. */
const CALLS_OF_A_LINK = ['describe', 'store'];

export interface SharedClock {
  readonly time: Time;
  readonly turns: ReadTurns;
}

/** A loop that is one of many in a process, and whose destination is a link. */
interface Scope {
  /** Each report begins with it. */
  readonly name: string;
  readonly clock: SharedClock;
}

export class LoopRun extends Tasks<ReplicationReport, Facts> {
  /** The last failure of this job, until it succeeds again. */
  failure: ReplicationReport | undefined;
  readonly #turns: ReadTurns;

  constructor(
    host: TaskHost<ReplicationReport>,
    private readonly scope?: Scope,
    private readonly segmentId?: number,
    private readonly root?: LoopRun,
  ) {
    super(host, nameOf(scope, segmentId), root, scope?.clock.time);
    this.#turns = root === undefined ? (scope?.clock.turns ?? new ReadTurns(() => this.pause())) : root.#turns;
  }

  /** A run that can end and fail on its own. It ends with the whole loop, and not with this run. */
  job(segmentId = this.segmentId): LoopRun {
    return new LoopRun(this.host, this.scope, segmentId, this.root ?? this);
  }

  report(code: ReplicationReport['code'], problem: string, facts: Facts = {}): ReplicationReport {
    const cause = 'cause' in facts ? `: ${messageOf(facts.cause)}` : '';
    const error = new Error(`replicating ${this.source ?? 'a topic'}: ${problem}${cause}`, facts);
    const report = Object.assign(error, { code, segmentId: this.segmentId }, facts);
    if (FAILURES.includes(code)) this.failure = report;
    return this.deliver(report);
  }

  /** Calls the host until it succeeds, which ends the failure of this job. */
  async ask<Value>(name: string, work: () => Promise<Value>): Promise<Value> {
    const value = await this.insist(name, work);
    this.failure = undefined;
    return value;
  }

  /** Waits for the work of another run. Like each other wait, it does not resolve after the end of this run. */
  follow<Value>(work: Promise<Value>): Promise<Value> {
    return new Promise((resolve) => {
      void work.then((value) => this.isOver || resolve(value));
    });
  }

  /** Lets the process do its other work, if the loop has read much without a pause. Returns undefined otherwise. */
  breatheAfter(batches: readonly { readonly bytes: number }[]): Promise<void> | undefined {
    const pause = this.#turns.takeRead(batches, this.nowMs);
    return pause && this.follow(pause);
  }

  protected override canBeOverdue(name: string): boolean {
    return this.scope === undefined || !CALLS_OF_A_LINK.includes(name);
  }

  /** Errors of the host are values, so this is a fault of the loop itself. */
  protected failAlone(error: unknown): void {
    this.failLoop(error);
  }
}

function nameOf(scope: Scope | undefined, segmentId: number | undefined): string | undefined {
  if (segmentId === undefined) return scope?.name;
  return scope === undefined ? `segment ${segmentId}` : `segment ${segmentId} of ${scope.name}`;
}
