/** Sends requests to the admin REST, a limited number at a time, and returns failures instead of throwing them. */
import { checkInteger, IsthmusError, messageOf, show } from '../../../modules/errors.js';
import {
  backgroundTimer,
  ConcurrencyLimit,
  detached,
  onNextTurn,
  parseUrl,
  splitHosts,
  systemTimer,
  withoutLogin,
} from '../../../platform/index.js';
import type { Answer } from './exchange.js';
import { FOREIGN_404, isOfPulsar } from './not-found.js';
import { Redirects } from './redirects.js';
import { RequestPace } from './request-pace.js';
import type { AdminAnswer, AdminCall, AdminOptions, AdminResult } from './types.js';

/** Maximum number of concurrent requests. With thousands at once, many would time out on the broker. */
const MAX_CALLS = 16;
/** A request frees its concurrency slot after this time even if unanswered, so a hung broker cannot block other requests. */
const MAX_TURN_MS = 1_000;
/** How often a request is sent while the broker answers with status 429. */
const MAX_ATTEMPTS = 6;

export class AdminHttp {
  readonly #options: AdminOptions;
  private readonly origins: readonly URL[];
  private readonly redirects: Redirects;
  private readonly pace: RequestPace;
  private first = 0;
  private readonly turns = new ConcurrencyLimit(MAX_CALLS);
  /** GET requests that are not sent yet. Identical ones are merged into a single request. */
  private readonly queued = new Map<string, Promise<AdminAnswer>>();

  /** Throws `invalidArgument` for invalid options. */
  constructor(options: AdminOptions) {
    this.#options = options;
    const { urls, timeoutMs = 20_000 } = options;
    if (urls.length === 0) throw new IsthmusError('invalidArgument', 'urls is empty: at least one is needed');
    checkInteger('timeoutMs', timeoutMs, 1);
    this.origins = parseAdminUrls(urls);
    this.pace = options.pace ?? new RequestPace();
    this.redirects = new Redirects(options, this.origins);
  }

  /** The configured URLs, and those of the brokers that have answered after a redirect. */
  get urls(): readonly string[] {
    return this.redirects.reachable;
  }

  get isBusy(): boolean {
    return this.turns.size >= MAX_CALLS;
  }

  async call(call: AdminCall): Promise<AdminResult<string>> {
    const answer = await this.send(call);
    return answer.type === 'answered' ? resultOf(answer) : { type: 'unavailable', reason: answer.reason };
  }

  /** Fetches JSON. An empty answer is undefined, which means that a policy is not set. */
  async read<T>(call: Omit<AdminCall, 'method'>, parse: (value: unknown) => T): Promise<AdminResult<T>> {
    const result = await this.call({ method: 'GET', ...call });
    if (result.type !== 'ok') return result;
    try {
      return { type: 'ok', value: parse(result.value.trim() === '' ? undefined : JSON.parse(result.value)) };
    } catch (error) {
      return { type: 'unavailable', reason: `invalid answer to ${call.path}: ${messageOf(error)}` };
    }
  }

  send(given: AdminCall): Promise<AdminAnswer> {
    const call = given.body === undefined ? given : { ...given, body: detached(given.body) };
    const mayMerge = call.method === 'GET' && call.signal === undefined;
    const key = mayMerge ? `${call.as} ${call.path}` : undefined;
    const equal = key === undefined ? undefined : this.queued.get(key);
    if (equal !== undefined) return equal;
    const answer = this.turns.acquire().then(async (release) => {
      if (key !== undefined) {
        // The parts of a starting topic ask the same questions in one turn of the event loop.
        await new Promise<void>(onNextTurn);
        this.queued.delete(key);
      }
      return this.sendPaced(call, release).finally(release);
    });
    if (key !== undefined) this.queued.set(key, answer);
    return answer;
  }

  private async sendPaced(call: AdminCall, release: () => void): Promise<AdminAnswer> {
    for (let attempt = 1; ; attempt++) {
      const end = this.pace.begin();
      if (this.pace.isSlowed) await this.pace.turn(call.signal);
      const cancelTimer = systemTimer(MAX_TURN_MS, release);
      const answer = await this.sendNow(call).finally(cancelTimer);
      if (answer.type !== 'answered') return answer;
      end(answer.status === 429);
      if (answer.status !== 429 || call.isOnce || attempt === MAX_ATTEMPTS) return answer;
    }
  }

  private async sendNow(call: AdminCall): Promise<AdminAnswer> {
    const { timeoutMs = 20_000 } = this.#options;
    let last: AdminAnswer = { type: 'unanswered', reason: '', isLate: false };
    const origins = [...this.origins.slice(this.first), ...this.origins.slice(0, this.first)];
    for (const origin of origins) {
      // `AbortSignal.timeout` would keep its timer after the answer, and thousands of them burden the garbage collector.
      const late = new AbortController();
      const limit = late.signal;
      const cancelTimer = backgroundTimer(timeoutMs, () => late.abort());
      try {
        const { status, text } = await this.redirects.follow(origin, call, limit);
        this.first = this.origins.indexOf(origin);
        const result = resultOf({ status, text });
        const missing = result.type === 'unauthorized' && (await this.missingNamespace(call));
        if (missing) return missing;
        const reason = result.type === 'unauthorized' && (await this.#options.explainRefusal?.(call, result.reason));
        return { type: 'answered', status, text: reason ? JSON.stringify({ reason }) : text };
      } catch (error) {
        if (call.signal?.aborted) throw error;
        last = { type: 'unanswered', reason: `${origin.host}: ${messageOf(error)}`, isLate: limit.aborted };
        if (call.isOnce) break;
      } finally {
        cancelTimer();
      }
    }
    return last;
  }

  /** Brokers tell only a tenant admin that a namespace is missing. They refuse any other role, as if it lacked a right. */
  private async missingNamespace(refused: AdminCall): Promise<AdminAnswer | undefined> {
    const [, namespace] = /^(?:namespaces|persistent|scalable)\/([^/?]+\/[^/?]+)/.exec(refused.path) ?? [];
    const canAsk = refused.method === 'GET' && refused.as !== 'layout' && this.#options.layoutToken !== undefined;
    if (namespace === undefined || !canAsk) return undefined;
    const answer = await this.sendNow({ ...refused, path: `namespaces/${namespace}`, as: 'layout' });
    return answer.type === 'answered' && saidIn(answer.text) === 'Namespace does not exist' ? answer : undefined;
  }
}

function resultOf({ status, text }: Pick<Answer, 'status' | 'text'>): AdminResult<string> {
  if (status >= 200 && status < 300) return { type: 'ok', value: text };
  // While a broker dies, another one can answer with an empty object.
  const reason = reasonOf(text).replace(/^\{\}$/, '') || `status ${status}`;
  // The controller of the topic is moving to another broker.
  if (reason.includes('is not the leader')) return { type: 'unavailable', reason };
  switch (status) {
    case 401:
    case 403:
      return { type: 'unauthorized', reason };
    case 404:
      if (!isOfPulsar(text)) return { type: 'unavailable', reason: `${FOREIGN_404}: ${reason}` };
      // If the broker that owns the topic has failed, other brokers answer with 404 and a reason that contains `/loadbalance/`.
      // This does not mean that the topic is missing.
      return { type: reason.includes('/loadbalance/') ? 'unavailable' : 'notFound', reason };
    case 409:
      return { type: 'conflict', reason };
    case 429:
    case 502:
    case 503:
    case 504:
      return { type: 'unavailable', reason };
    case 500:
      // Pulsar answers many refusals with status 500, and names the cause only in the text.
      if (reason.includes('topic not found')) return { type: 'notFound', reason };
      if (reason.includes('prefixed by the authentication role')) return { type: 'unauthorized', reason };
      return { type: 'refused', reason };
    default:
      return { type: 'refused', reason };
  }
}

/** Extracts a one-line error message from an admin REST response, without stack trace or HTML. */
export function reasonOf(text: string): string {
  const said = saidIn(text);
  const cause = /Scalable topic not found[^\n]*/.exec(said)?.[0] ?? /Message: ([^\n]*)/.exec(said)?.[1];
  const [line = ''] = (cause ?? said).trim().split('\n');
  return line.replace(/\s+/g, ' ').trim().slice(0, 300);
}

/** Extracts the error text from a JSON or HTML response body. */
export function saidIn(text: string): string {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value !== 'object' || value === null) return text;
    if ('reason' in value) return String(value.reason);
    // The broker's error response to an unauthenticated request has its text in the field `message` instead of `reason`.
    return 'message' in value ? String(value.message) : text;
  } catch {
    return text.replace(/<style[\s\S]*?<\/style>|<[^>]*>/g, ' ');
  }
}

/** The path of the result is `/`, or a prefix that ends with a slash. */
function baseOf(text: string): URL {
  const isForm = /^https?:\/\/[^/?#@\s]+(\/[^?#\s]*)?$/.test(text);
  const url = parseUrl(text.endsWith('/') ? text : `${text}/`);
  if (isForm && url !== undefined) return url;
  throw new IsthmusError(
    'invalidArgument',
    `admin URL ${show(withoutLogin(text))}: http(s)://host[:port][/prefix] without a query or credentials is needed`,
  );
}

/** Throws `invalidArgument` for a text that is no URL of an admin REST API. */
export function parseAdminUrls(texts: readonly string[]): readonly URL[] {
  return texts.flatMap(splitHosts).map(baseOf);
}
