/** Asks another cluster for the layouts and watermarks of many topics with few requests. */
import { isRecord } from '../../../modules/errors.js';
import { parseLayout } from '../../../modules/layout/index.js';
import { after, orAborted, systemClock } from '../../../platform/index.js';
import {
  type Answer,
  type CopyLane,
  type EntryLimit,
  formatCopyCall,
  formatQuestions,
  MAX_QUESTIONS,
  type Question,
} from './copy-messages.js';
import { CallError, type HttpLink } from './http-link.js';
import { LayoutPoll } from './layout-poll.js';
import { CALL_ERRORS } from './messages.js';

/** After a receiver or a proxy has refused a shared request, for example for its size, topics ask alone for this long. */
const ALONE_MS = 10 * 60_000;
const MAX_REQUESTS = 2;
const UNCHANGED_MS = 1_000;

type Found = Extract<Answer, { result: unknown }>;

interface Asked {
  readonly topic: string;
  readonly call: Question;
  /** Gets undefined if the receiver takes no shared requests. */
  readonly resolve: (answer: Found | undefined) => void;
  readonly reject: (error: unknown) => void;
}

export class SharedCalls {
  private readonly watch: LayoutPoll;
  private readonly asked: Asked[] = [];
  private requests = 0;
  private aloneUntilMs = Number.NEGATIVE_INFINITY;

  constructor(readonly link: HttpLink) {
    this.watch = new LayoutPoll(link);
  }

  async watermark(topic: string, lane: CopyLane): Promise<unknown> {
    const call = { type: 'watermark', ...lane } as const;
    return (await this.ask(topic, call))?.result ?? this.link.call(topic, call);
  }

  /** Yields the layout as JSON, now and whenever it may have changed. Rejects when the signal aborts. */
  async *layouts(topic: string, signal: AbortSignal): AsyncGenerator<{ result: unknown; limit?: EntryLimit }> {
    let known = {};
    let tag: string | undefined;
    for (;;) {
      signal.throwIfAborted();
      const found = await orAborted(this.ask(topic, { type: 'layout' }), signal);
      const result =
        found?.result ?? (await this.link.post(formatCopyCall(topic, { type: 'layout', ...known }), signal));
      if (result === undefined) continue;
      const { epoch, active } = parseLayout(result);
      known = { epoch, createdAtMs: active[0]?.createdAtMs };
      yield { result, ...(isLimit(found?.limit) && { limit: found.limit }) };
      if (found === undefined) continue;
      // The watch has ended without a change. Pause, because the next one may end at once too.
      if (found.tag === tag) await systemClock.sleep(UNCHANGED_MS, signal);
      tag = found.tag;
      await this.watch.changed(topic, String(tag), signal).catch((error) => this.goAlone(error));
    }
  }

  private async ask(topic: string, call: Question): Promise<Found | undefined> {
    if (systemClock.now() < this.aloneUntilMs) return undefined;
    return new Promise((resolve, reject) => {
      this.asked.push({ topic, call, resolve, reject });
      if (this.requests >= MAX_REQUESTS || this.asked.length > 1) return;
      this.requests++;
      after(systemClock, 0, () => void this.askAll());
    });
  }

  private async askAll(): Promise<void> {
    while (this.asked.length > 0) {
      const some = this.asked.splice(0, MAX_QUESTIONS);
      try {
        const answers = await this.link.post(formatQuestions(some)).catch((error) => this.goAlone(error));
        if (answers === ALONE) for (const { resolve } of some) resolve(undefined);
        else this.distribute(some, answers);
      } catch (error) {
        // The others fail too, because their time limits would otherwise add up.
        for (const { reject } of [...some, ...this.asked.splice(0)]) reject(error);
      }
    }
    this.requests--;
  }

  private distribute(asked: readonly Asked[], answers: unknown): void {
    if (!Array.isArray(answers) || answers.length !== asked.length || !answers.every(isRecord)) {
      throw new Error(`the answer has not one result for each of ${asked.length} questions`);
    }
    for (const [i, { resolve, reject }] of asked.entries()) {
      const answer = answers[i] as Answer;
      if ('result' in answer) resolve(answer);
      else {
        const { code, message } = answer.error;
        reject(this.link.errorOf(CALL_ERRORS[code], `answer ${CALL_ERRORS[code]} ${code}: ${message}`));
      }
    }
  }

  /** Rethrows the error, unless the receiver has refused the form or the size of a shared request. */
  private goAlone(error: unknown): typeof ALONE {
    if (!(error instanceof CallError && (error.status === 400 || error.status === 413))) throw error;
    this.aloneUntilMs = systemClock.now() + ALONE_MS;
    return ALONE;
  }
}

const ALONE = Symbol('alone');

function isLimit(limit: unknown): limit is EntryLimit {
  return (
    isRecord(limit) && Number.isSafeInteger(limit.bytes) && Number(limit.bytes) > 0 && typeof limit.option === 'string'
  );
}
