/**
 * Request/reply between processes over the state topic, a compacted topic that all of them read. The requester writes a record
 * (the question). The responsible process overwrites it with the answer, and the requester then deletes the record.
 */
import { messageOf } from '../../../modules/errors.js';
import { randomId, within } from '../../../platform/index.js';
import type { Clock, CursorWrite } from '../../../supervisor/ports/index.js';
import type { StateLog } from './log.js';
import { type CallRecord, callKey } from './records.js';

/** Handles a request from another process. Returns undefined if this process is not responsible for the request. */
export type Answerer = (question: unknown) => Promise<object> | undefined;

/** Time limit for an answer, in milliseconds. It is long, because a process may change a layout before it answers. */
const ANSWER_MS = 30_000;

interface OpenCall {
  readonly record: CallRecord;
  readonly seenMs: number;
}

export class StateCalls {
  /** The request and reply records in the state topic, by key. */
  private readonly calls = new Map<string, OpenCall>();
  /** Callbacks for the requests that this process has sent to other processes and that await a reply. */
  private readonly waiting = new Map<string, (record: CallRecord) => void>();
  private readonly answering = new Set<string>();
  private readonly answerers = new Set<Answerer>();

  constructor(
    private readonly log: Pick<StateLog<CursorWrite>, 'append'> & { isFollowing(): boolean },
    private readonly clock: Clock,
  ) {}

  /**
   * Broadcasts a request to the other processes, and resolves with the reply. Rejects if the state topic cannot be written, on
   * timeout, or if a signal aborts.
   */
  async ask(question: object, ...signals: readonly AbortSignal[]): Promise<unknown> {
    const key = callKey(randomId());
    const answered = new Promise<CallRecord>((resolve) => this.waiting.set(key, resolve));
    try {
      const call = () => this.log.append(key, { question }).then(() => answered);
      const record = await within(this.clock, ANSWER_MS, call, ...signals);
      if (record === 'late') throw new Error(`no process has answered within ${ANSWER_MS} ms`);
      if (record.failure !== undefined) throw new Error(record.failure);
      return record.answer;
    } finally {
      this.waiting.delete(key);
      // Delete the finished request from the state topic. If the connection is down, a later cleanup deletes it.
      if (this.log.isFollowing()) void this.log.append(key, undefined).catch(() => undefined);
    }
  }

  /** Registers a handler for pending and future requests from other processes. Returns a function that unregisters it. */
  answer(answerer: Answerer): () => void {
    this.answerers.add(answerer);
    this.answerAll();
    return () => this.answerers.delete(answerer);
  }

  /** Forgets all request records before the state topic is replayed. */
  reset(): void {
    this.calls.clear();
  }

  fold(key: string, record: CallRecord | undefined): void {
    if (record === undefined) {
      this.calls.delete(key);
      return;
    }
    this.calls.set(key, { record, seenMs: this.clock.now() });
    if (record.question === undefined) this.waiting.get(key)?.(record);
    // Do not answer a request while replaying the state topic: a later record may already contain the reply.
    else if (this.log.isFollowing()) this.reply(key, record.question);
  }

  /** Answers the requests that are still pending after a replay of the state topic. */
  answerAll(): void {
    if (!this.log.isFollowing()) return;
    for (const [key, { record }] of this.calls) if (record.question !== undefined) this.reply(key, record.question);
  }

  /** Deletes the request and reply records that crashed processes have left in the state topic. */
  sweep(): void {
    for (const [key, { seenMs }] of this.calls) {
      if (this.clock.now() - seenMs > 2 * ANSWER_MS) void this.log.append(key, undefined).catch(() => undefined);
    }
  }

  private reply(key: string, question: unknown): void {
    if (this.answering.has(key)) return;
    for (const answerer of this.answerers) {
      const answer = answerer(question);
      if (answer === undefined) continue;
      this.answering.add(key);
      void answer
        .then(
          (value) => ({ answer: value }),
          (error: unknown) => ({ failure: messageOf(error) }),
        )
        .then((record) => this.log.append(key, record))
        .catch(() => undefined)
        .finally(() => this.answering.delete(key));
      return;
    }
  }
}
