/** Sends the requests of replicators to one other cluster. */
import { checkInteger } from '../../../modules/errors.js';
import {
  after,
  ConcurrencyLimit,
  orAborted,
  systemClock,
  withoutSecrets,
  withTimeLimit,
} from '../../../platform/index.js';
import { parseJson, readLimited } from './body.js';
import { COPY_CONTENT_TYPE, formatCopyCall } from './copy-messages.js';
import { destinationHeader } from './destination.js';
import { checkedPeer, describe, describeRefusal, type HttpPeer } from './peer-channel.js';

export interface LinkOptions {
  readonly cluster: string;
  readonly peer: Pick<HttpPeer, 'url' | 'token' | 'allowPlainHttp'>;
  readonly minBytesPerSecond?: number;
  readonly fetch?: typeof globalThis.fetch;
}

/** Timeout of a small request in milliseconds. It must be longer than the server's long poll for one layout. */
const TIMEOUT_MS = 10_000;
const MAX_ANSWER_BYTES = 64 * 1024 * 1024;
/**
 * So many requests run at once, and the time limit of the others has not begun. Thousands at once would all time out. A request
 * stops counting after `slowMs`, so that a few stuck topics do not hold up the others.
 */
const AT_ONCE = { requests: 32, slowMs: 2_000 };

/** The other cluster has answered with an error. */
export class CallError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

export class HttpLink {
  private readonly url: URL;
  private readonly token: string;
  private readonly minBytesPerSecond: number;
  private readonly requests = new ConcurrencyLimit(AT_ONCE.requests);

  /** Throws `invalidArgument` for an invalid URL, token or rate. */
  constructor(private readonly options: LinkOptions) {
    ({ url: this.url, token: this.token } = checkedPeer(options.cluster, options.peer, options.fetch));
    this.minBytesPerSecond = checkInteger('minBytesPerSecond', options.minBytesPerSecond ?? 16 * 1024, 1);
  }

  get host(): string {
    return this.url.host;
  }

  /** Runs a request when fewer than the allowed number are running. */
  async inTurn<T>(request: () => Promise<T>): Promise<T> {
    const release = await this.requests.acquire();
    const cancel = after(systemClock, AT_ONCE.slowMs, release);
    try {
      return await request();
    } finally {
      cancel();
      release();
    }
  }

  call(...call: Parameters<typeof formatCopyCall>): Promise<unknown> {
    return this.inTurn(() => this.post(formatCopyCall(...call)));
  }

  /** Returns the JSON answer; undefined if it is empty. `waitMs` is how long the other cluster may hold a long poll. */
  post(body: Uint8Array, signal?: AbortSignal, waitMs = 0): Promise<unknown> {
    const limitMs = waitMs + TIMEOUT_MS + Math.floor(body.length / this.minBytesPerSecond) * 1000;
    const post = (either: AbortSignal) => orAborted(this.postUntil(body, either), either);
    return withTimeLimit(systemClock, limitMs, post, ...(signal ? [signal] : [])).catch((error: unknown) => {
      if (error instanceof Error && error.name === 'TimeoutError')
        throw new Error(`no answer within ${limitMs / 1000} s`);
      // The error of a custom `fetch` can quote the request with its headers.
      throw error instanceof CallError || signal?.aborted
        ? error
        : new Error(withoutSecrets(describe(error), this.token));
    });
  }

  errorOf(status: number, reason: string): CallError {
    return new CallError(status, withoutSecrets(reason, this.token));
  }

  private async postUntil(body: Uint8Array, signal: AbortSignal): Promise<unknown> {
    const { cluster, fetch = globalThis.fetch } = this.options;
    const response = await fetch(this.url, {
      method: 'POST',
      headers: {
        authorization: `Bearer ${this.token}`,
        'content-type': COPY_CONTENT_TYPE,
        ...destinationHeader(cluster),
      },
      body: body as Uint8Array<ArrayBuffer>,
      signal,
      redirect: 'error',
    });
    const bytes = await readLimited(response, MAX_ANSWER_BYTES);
    if (bytes === undefined) throw new Error(`the answer is longer than ${MAX_ANSWER_BYTES} bytes`);
    if (response.status === 204) return undefined;
    if (response.ok) return parseJson(bytes);
    throw this.errorOf(response.status, describeRefusal(response.status, bytes));
  }
}
