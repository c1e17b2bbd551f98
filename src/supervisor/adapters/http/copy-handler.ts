/** Answers the requests of replicators: finds the store of each topic, and watches layouts. */
import { createHash } from 'node:crypto';
import { IsthmusError, messageOf, show } from '../../../modules/errors.js';
import { formatLayout, type Layout } from '../../../modules/layout/index.js';
import {
  after,
  callHost,
  orAborted,
  orUndefined,
  systemClock,
  within,
  withTimeLimit,
} from '../../../platform/index.js';
import { checkCopyStore, STORE_LIMIT } from '../../copies/index.js';
import type { CopyStore } from '../../ports/index.js';
import {
  type Answer,
  type CopyCall,
  type CopyRequest,
  type EntryLimit,
  type Question,
  WAIT_MS,
  type WatchedTopic,
} from './copy-messages.js';
import { CopyReceiver } from './copy-receiver.js';
import { HttpRefusal } from './http-refusal.js';

/** The most bytes that the header of a request with one entry needs, besides the name of the topic. */
const SINGLE_HEADER_BYTES = 2_048;
/** A store that takes longer for a question fails alone, before the sender gives up the whole request. */
const QUESTION_MS = 8_000;
/** How long a changed layout waits for the topics of the same poll that have not been read yet. */
const UNREAD_MS = 1_000;
const MAX_REASON_LENGTH = 300;

export class CopyHandler {
  private readonly receiver = new CopyReceiver();

  constructor(
    private readonly copies: (topic: string) => CopyStore | undefined,
    private readonly maxCopyBytes: number,
    private readonly onError: (error: unknown) => void,
  ) {}

  /** Returns the JSON response; undefined if the long poll for one layout has timed out. Rejects with a `HttpRefusal`. */
  async answer(from: string, request: CopyRequest, signal: AbortSignal): Promise<object | undefined> {
    if (request.type === 'watch') return this.watch(request.topics, request.waitMs, signal);
    if (request.type === 'questions') {
      const answerAll = (end: AbortSignal) =>
        Promise.all(request.questions.map(({ topic, call }) => this.answerQuestion(from, topic, call, end)));
      return withTimeLimit(systemClock, QUESTION_MS, answerAll, signal);
    }
    const { topic, call } = request;
    return this.withStore(topic, signal, (store) =>
      call.type === 'layout' ? newLayout(store, call, signal) : this.receiver.answer(from, topic, store, call, signal),
    );
  }

  private answerQuestion(from: string, topic: string, call: Question, signal: AbortSignal): Promise<Answer> {
    const answer = async (store: CopyStore): Promise<Answer> => {
      if (call.type === 'watermark') return { result: await this.receiver.answer(from, topic, store, call, signal) };
      for await (const layout of store.layouts(signal)) return this.describe(store, layout);
      throw new Error('the store has yielded no layout');
    };
    return this.withStore(topic, signal, (store) => orAborted(answer(store), signal)).catch(
      ({ code, message }: HttpRefusal) => ({ error: { code, message } }),
    );
  }

  /** Returns the indexes of the topics that have another tag or fail. Waits for the first one, but at most `waitMs`. */
  private async watch(topics: readonly WatchedTopic[], waitMs: number, signal: AbortSignal): Promise<number[]> {
    const changed: number[] = [];
    const unread = new Set(topics.keys());
    const isDue = Promise.withResolvers<void>();
    let cancel: (() => void) | undefined;
    const follow = async ([topic, tag]: WatchedTopic, index: number, end: AbortSignal) => {
      const store = this.storeOf(topic);
      for await (const layout of store.layouts(end)) {
        if (this.describe(store, layout).tag !== tag) return;
        seen(index);
      }
    };
    // Wait until all topics have been read, so that changes that are already there come together.
    const seen = (index: number) => {
      unread.delete(index);
      if (changed.length === 0) return;
      if (unread.size === 0) isDue.resolve();
      else cancel ??= after(systemClock, UNREAD_MS, isDue.resolve);
    };
    const followAll = (end: AbortSignal) => {
      for (const [index, topic] of topics.entries()) {
        // The sender asks for the layout of a topic that has failed, and so gets the error.
        const ended = () => {
          if (end.aborted) return;
          changed.push(index);
          seen(index);
        };
        void follow(topic, index, end).then(ended, ended);
      }
      return isDue.promise;
    };
    await orUndefined(() => within(systemClock, waitMs, followAll, signal));
    cancel?.();
    return changed;
  }

  private describe({ maxEntryBytes }: CopyStore, layout: Layout) {
    const fitting = Math.max(1, this.maxCopyBytes - SINGLE_HEADER_BYTES);
    const limit: EntryLimit =
      fitting < maxEntryBytes
        ? { bytes: fitting, option: '`maxCopyBytes` of createHttpExchangeHandler on the destination' }
        : { bytes: maxEntryBytes, option: STORE_LIMIT };
    const result = formatLayout(layout);
    const tag = createHash('sha256')
      .update(JSON.stringify([result, limit.bytes]))
      .digest('base64')
      .slice(0, 12);
    return { result, limit, tag };
  }

  private storeOf(topic: string): CopyStore {
    const find = () => {
      try {
        return this.copies(topic);
      } catch (error) {
        // A broker refuses a name that none of its topics can have.
        if (error instanceof IsthmusError && error.code === 'invalidArgument') return undefined;
        throw error;
      }
    };
    const store = callHost('copies', find);
    if (store === undefined) throw unknownTopic(topic);
    return store;
  }

  private async withStore<T>(topic: string, signal: AbortSignal, work: (store: CopyStore) => Promise<T>): Promise<T> {
    const store = this.storeOf(topic);
    try {
      return await work(checkCopyStore(store));
    } catch (error) {
      if (error instanceof IsthmusError && error.code === 'invalidOperation' && / does not exist$/.test(error.message))
        throw unknownTopic(topic);
      if (error !== signal.reason) this.onError(error);
      const [reason = ''] = messageOf(error).slice(0, MAX_REASON_LENGTH).split('\n');
      throw new HttpRefusal('internal', `the store of topic ${show(topic)} has failed here: ${reason}`);
    }
  }
}

const unknownTopic = (topic: string) => new HttpRefusal('unknownTopic', `there is no topic ${show(topic)} here`);

/** The long poll of a sender that watches one topic. */
async function newLayout(
  store: CopyStore,
  known: Extract<CopyCall, { type: 'layout' }>,
  signal: AbortSignal,
): Promise<object | undefined> {
  const changed = async (end: AbortSignal) => {
    for await (const layout of store.layouts(end)) {
      if (layout.epoch !== known.epoch || layout.active[0]?.createdAtMs !== known.createdAtMs)
        return formatLayout(layout);
    }
    return undefined;
  };
  const layout = await within(systemClock, WAIT_MS.least, changed, signal).catch((error: unknown) =>
    signal.aborted ? undefined : Promise.reject(error),
  );
  return layout === 'late' ? undefined : layout;
}
