/** Decides whether requests may go to the peer. After a failure, a probe shows whether the peer or the request is at fault. */
import { backoffMs, withJitter } from '../../../modules/backoff.js';
import { messageOf } from '../../../modules/errors.js';
import { hashKey } from '../../../modules/ring/index.js';
import { type Outcome, TICK_MS } from '../../../modules/tasks/index.js';
import type { Alive, Failed } from '../wire/index.js';
import type { LinkOptions, LinkState } from './options.js';
import { timeoutFor } from './patience.js';
import type { Transport } from './transport.js';

const BACKOFF = { initialMs: TICK_MS, maxMs: 5_000 };
/** Each change of the state closes or opens all loops, which one lost probe does not justify. */
const FAILURES_TO_GIVE_UP = 3;
const PROBE_TIMEOUT_MS = 10_000;
const REPORT_EVERY_MS = 30_000;

/** `isPeerWell` is true if a probe that began after the question has succeeded. */
type Verdict = (isPeerWell: boolean) => void;

export class Gate<Data> {
  state: LinkState = 'starting';
  /** Why the peer is unreachable. */
  failure: string | undefined;
  /** How far the peer was behind with its jobs at the last probe. */
  peerDelayMs = 0;
  /** The id of another join, which the peer remembers from earlier probes. */
  earlierJoinId: string | undefined;
  #mode: 'running' | 'paused' | 'closed' = 'running';
  /** The failed probes since the last success. */
  #failures = 0;
  #isProbing = false;
  #reportedAtMs = Number.NEGATIVE_INFINITY;
  readonly #questions: Verdict[] = [];

  constructor(
    private readonly options: LinkOptions<Data>,
    private readonly transport: Transport<Data>,
    /** The time until the bytes in flight should be answered. A probe can wait for them. */
    private readonly dueMs: () => number,
    private readonly onOpen: () => void,
  ) {
    this.#startProbing();
  }

  get isOpen(): boolean {
    return this.#isRunning && this.#failures === 0;
  }

  get isPaused(): boolean {
    return this.#mode === 'paused';
  }

  get isClosed(): boolean {
    return this.#mode === 'closed' || this.options.clock.isOver;
  }

  get #isRunning(): boolean {
    return !this.isPaused && !this.isClosed;
  }

  get #needsProbe(): boolean {
    return this.#isRunning && (this.state === 'starting' || this.#failures > 0 || this.#questions.length > 0);
  }

  setMode(mode: 'running' | 'paused' | 'closed'): void {
    if (this.isClosed) return;
    this.#mode = mode;
    this.#startProbing();
    if (this.isOpen) this.onOpen();
  }

  /** Asks whether the peer works. All questions share one probe. */
  verify(verdict: Verdict): void {
    if (this.#failures > 0) {
      verdict(false);
      return;
    }
    this.#questions.push(verdict);
    this.#startProbing();
  }

  #startProbing(): void {
    if (this.#isProbing) return;
    this.#isProbing = true;
    this.options.clock.start(async () => {
      // The owner may pause a new link before it sends anything.
      await undefined;
      while (this.#needsProbe) await this.#probe();
      this.#isProbing = false;
    });
  }

  async #probe(): Promise<void> {
    const { clock, from, to } = this.options;
    const questions = this.#questions.splice(0);
    const outcome = await this.#ask();
    if (this.isClosed) return;
    if ('value' in outcome) {
      this.#failures = 0;
      this.failure = undefined;
      const { delayMs, earlierJoin } = outcome.value;
      this.peerDelayMs = delayMs;
      if (typeof earlierJoin === 'string') this.earlierJoinId = earlierJoin;
      for (const verdict of questions) verdict(true);
      this.#enter('connected');
      this.onOpen();
      return;
    }
    this.#failures++;
    for (const verdict of [...questions, ...this.#questions.splice(0)]) verdict(false);
    if (this.#failures >= FAILURES_TO_GIVE_UP) this.#giveUp(outcome.cause);
    const random = hashKey(`${from} ${to} ${clock.nowMs}`) / 2 ** 32;
    await clock.sleep(withJitter(backoffMs(BACKOFF, this.#failures - 1), random));
  }

  async #ask(): Promise<Outcome<Alive>> {
    const { joinId, greeting } = this.options;
    const job = { kind: 'probe', join: joinId, firstAfter: greeting?.after } as const;
    const timeoutMs = Math.max(PROBE_TIMEOUT_MS, timeoutFor(this.dueMs()));
    const outcome = await Promise.race([
      this.transport.carry([{ job, batches: [] }]),
      this.options.clock.sleep(timeoutMs),
    ]);
    if (outcome === undefined)
      return { cause: new Error(`send has not answered for ${Math.round(timeoutMs / 1000)} s`) };
    if ('cause' in outcome) return outcome;
    const answer = outcome.value.answers[0] as Alive | Failed;
    if (answer.type === 'failed') return { cause: new Error(`the peer has failed: ${answer.reason}`) };
    if (greeting !== undefined) greeting.after = undefined;
    return { value: answer };
  }

  #giveUp(cause: unknown): void {
    const { nowMs } = this.options.clock;
    this.failure = messageOf(cause);
    this.#enter('unreachable');
    if (nowMs - this.#reportedAtMs < REPORT_EVERY_MS) return;
    this.#reportedAtMs = nowMs;
    this.options.onUnreachable(cause);
  }

  #enter(state: LinkState): void {
    if (state === this.state) return;
    this.state = state;
    this.options.onState();
  }
}
