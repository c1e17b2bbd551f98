/**
 * Brings a call to the broker that is responsible for it. Other brokers answer with a redirect to its internal address. HTTP
 * clients would drop the token there, or send it to any host, so the redirects are followed here.
 */
import { systemClock } from '../../../platform/index.js';
import { type Answer, type Attempt, exchange, NotConnected } from './exchange.js';
import type { AdminCall, AdminOptions } from './types.js';

const ADMIN_PATH = '/admin/';
/** Only the calls about transactions are below `v3`. */
const API_PATH = `${ADMIN_PATH}v2/`;

const MAX_REDIRECTS = 5;
/** How often a call is repeated at the configured URLs, if the broker of a redirect cannot be used directly. */
const MAX_DETOURS = 16;
/** Internal addresses often drop packets from outside instead of refusing them, so connecting has a short time limit. */
const CONNECT_MS = 4_000;
/** After a detour has reached a broker, its own address is not tried for this time. */
const AVOID_MS = 5 * 60_000;
/** Brokers come and go with new addresses. Beyond this number, the oldest address is forgotten. */
const MAX_BROKERS = 1_024;

/** How calls reach a broker that the configuration does not name. */
type Route =
  | { readonly type: 'direct' }
  | { readonly type: 'detour'; readonly obstacle: string; readonly untilMs: number };

export class Redirects {
  readonly #options: AdminOptions;
  private readonly routes = new Map<string, Route>();

  constructor(
    options: AdminOptions,
    private readonly origins: readonly URL[],
  ) {
    this.#options = options;
  }

  /** The configured URLs, and those of the brokers that have answered after a redirect. */
  get reachable(): readonly string[] {
    const found = [...this.routes].flatMap(([origin, { type }]) => (type === 'direct' ? [origin] : []));
    return [...this.origins.map(({ href }) => href.slice(0, -1)), ...found];
  }

  /** Sends a call to one of the configured origins, and returns the answer that is not a redirect. Rejects if there is none. */
  async follow(start: URL, call: AdminCall, limit: AbortSignal): Promise<Answer> {
    let at = below(start, `${API_PATH}${call.path}`);
    let answer = await exchange(this.#options, at, call, { limit });
    /** Why this call cannot go to a broker directly, by origin. */
    const obstacles = new Map<string, string>();
    for (let redirects = 0, detours = 0; isRedirect(answer); ) {
      const { target, path } = targetOf(answer, at, [start, ...this.origins]);
      const direct = obstacles.get(target.origin) ?? (await this.direct(start, at, target, call, limit));
      if (typeof direct !== 'string') {
        if (++redirects > MAX_REDIRECTS) throw new Error(`more than ${MAX_REDIRECTS} redirects`);
        [at, answer] = [target, direct];
        continue;
      }
      obstacles.set(target.origin, direct);
      if (++detours > MAX_DETOURS) {
        this.routes.delete(target.origin);
        throw new Error(`a redirect to ${target.origin}, ${direct}`);
      }
      // A redirect means that the call had no effect. The next URL, or the next connection through a load balancer, may reach
      // the responsible broker.
      const usable = this.origins.filter(({ protocol }) => protocol === start.protocol);
      const next = below(usable[(usable.indexOf(start) + detours) % usable.length] ?? start, path);
      const other = await this.connected(next, call, { limit, isFresh: true, connectMs: CONNECT_MS });
      if (other instanceof NotConnected) continue;
      [at, answer] = [next, other];
      if (!isRedirect(answer) && this.avoided(target) === undefined) {
        this.remember(target, { type: 'detour', obstacle: direct, untilMs: systemClock.now() + AVOID_MS });
      }
    }
    return answer;
  }

  /** Sends a call to the target of a redirect. Returns the reason instead, if that is not allowed or not possible. */
  private async direct(
    start: URL,
    from: URL,
    target: URL,
    call: AdminCall,
    limit: AbortSignal,
  ): Promise<Answer | string> {
    if (from.protocol === 'https:' && target.protocol !== 'https:') return 'which would leave TLS';
    if (this.origins.some(({ origin }) => origin === target.origin))
      return exchange(this.#options, target, call, { limit });
    const other = this.#options.otherClusterAt?.(target.origin);
    if (other !== undefined) return `which is an address of the cluster ${other}, and gets no token of this cluster`;
    const obstacle = this.avoided(target);
    if (obstacle !== undefined) return obstacle;
    if (this.routes.get(target.origin)?.type !== 'direct' && !(await this.isBroker(start, target, call, limit))) {
      return 'whose URL is not configured, and which the cluster does not list as its broker';
    }
    const answer = await this.connected(target, call, { limit, connectMs: CONNECT_MS });
    if (answer instanceof NotConnected) {
      this.routes.delete(target.origin);
      return `which cannot be reached: ${answer.message}`;
    }
    this.remember(target, { type: 'direct' });
    return answer;
  }

  /**
   * True if the cluster lists the target among its brokers. Only a super-user may read that list. For other roles the redirect
   * itself is the proof, because the cluster has given it in answer to the same credentials.
   */
  private async isBroker(start: URL, target: URL, call: AdminCall, limit: AbortSignal): Promise<boolean> {
    const list = { ...call, method: 'GET', body: undefined } as const;
    const { status, text } = await exchange(this.#options, below(start, `${API_PATH}brokers`), list, { limit });
    if (status !== 200) return status === 401 || status === 403;
    // The id of a broker is its host and its port without TLS. With TLS, the certificate proves the rest.
    const id = target.protocol === 'https:' ? `"${target.hostname}:` : `"${target.hostname}:${target.port || 80}"`;
    return text.toLowerCase().includes(id);
  }

  private async connected(url: URL, call: AdminCall, attempt: Attempt): Promise<Answer | NotConnected> {
    try {
      return await exchange(this.#options, url, call, attempt);
    } catch (error) {
      if (error instanceof NotConnected) return error;
      throw error;
    }
  }

  private avoided({ origin }: URL): string | undefined {
    const route = this.routes.get(origin);
    return route?.type === 'detour' && systemClock.now() < route.untilMs ? route.obstacle : undefined;
  }

  private remember({ origin }: URL, route: Route): void {
    this.routes.delete(origin);
    this.routes.set(origin, route);
    const [oldest = origin] = this.routes.keys();
    if (this.routes.size > MAX_BROKERS) this.routes.delete(oldest);
  }
}

function isRedirect({ status }: Answer): boolean {
  return status === 307 || status === 308;
}

/** Puts a path of the API after the prefix of a configured URL. */
function below(base: URL, path: string): URL {
  return new URL(`.${path}`, base);
}

/** `path` has the query, and no prefix. Throws if a redirect does not lead to the admin REST, as that of a login page. */
function targetOf({ status, location }: Answer, from: URL, bases: readonly URL[]): { target: URL; path: string } {
  if (location === undefined) throw new Error(`a redirect (${status}) without a location`);
  const { origin, protocol, pathname, search } = new URL(location, from);
  const known = bases.filter((base) => base.origin === origin);
  const prefixed = known.find((base) => pathname.startsWith(below(base, ADMIN_PATH).pathname));
  const path = pathname.slice((prefixed?.pathname.length ?? 1) - 1) + search;
  if (!/^https?:$/.test(protocol) || !/^\/admin\/v[23]\//.test(path)) {
    throw new Error(`a redirect to ${origin}${pathname}, which is not the admin REST`);
  }
  // A broker does not know the prefix of its ingress. Without the prefix, the ingress may lead to another cluster.
  return { target: below(prefixed ?? known[0] ?? new URL(origin), path), path };
}
