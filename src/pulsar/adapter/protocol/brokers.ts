/** Finds the broker that owns a topic. The client connects only to configured URLs and to addresses that a broker has returned. */
import { show } from '../../../modules/errors.js';
import { refused, unreachable } from './commands.js';
import { Connection } from './connection.js';
import { Pool, type Purpose } from './pool.js';
import { parseServiceUrl, type ServiceUrl, type Target } from './service-url.js';
import type { Settings } from './settings.js';
import { type Refusal, SERVER_ERROR } from './types.js';

/** Makes a proxy pass the connection on to a broker of its choice. */
const ANY_BROKER = { proxiedBroker: '' };

/** Values of the field `response` in LOOKUP_RESPONSE. Any other value means that the look-up has failed. */
const REDIRECT = 0;
const CONNECT = 1;

/** A look-up fails after this number of redirects, because brokers may redirect in a loop. */
const MAX_REDIRECTS = 10;

/** Maximum look-up attempts per request. A look-up is retried if the returned broker does not serve the topic. */
const MAX_LOOKUPS = 5;
const FIRST_WAIT_MS = 100;

/** The owners of at most this many topics are remembered. */
const MAX_OWNERS = 50_000;

export class Brokers {
  readonly pool: Pool;
  /** The broker that was last known to own a topic, by topic. This saves the round trip of a look-up. */
  private readonly owners = new Map<string, Target>();
  /** The service URLs. The one that accepted the last connection comes first. */
  private serviceUrls: readonly ServiceUrl[];

  constructor(private readonly settings: Settings) {
    this.pool = new Pool(settings);
    this.serviceUrls = settings.serviceUrls;
  }

  /** Calls `act` with a connection to the broker that owns a topic. Retries the look-up if the broker is not ready. */
  async onOwner<Result extends { readonly type: string }>(
    topic: string,
    purpose: Purpose,
    act: (connection: Connection) => Promise<Result | Refusal>,
  ): Promise<Result | Refusal> {
    const tryOn = async (target: Target) => {
      const result = await this.pool.use(target, purpose, act);
      if (result.type === 'unreachable' || (result.type === 'refused' && !isBusy(result))) this.forget(topic);
      else this.remember(topic, target);
      return result;
    };
    const known = this.owners.get(topic);
    if (known !== undefined && this.pool.isConnected(known)) {
      const result = await tryOn(known);
      if (!isNotServed(result)) return result;
    }
    for (let waitMs = FIRST_WAIT_MS, lookups = 1; ; waitMs *= 2, lookups++) {
      const target = await this.lookUp(topic);
      const result = 'url' in target ? await tryOn(target) : target;
      if (!isNotServed(result) || lookups === MAX_LOOKUPS) return result;
      await this.settings.clock.sleep(waitMs, this.settings.closing).catch(() => undefined);
    }
  }

  /** See `PulsarClient.locate`. */
  async locate(topic: string, purposes: readonly Purpose[]): Promise<void> {
    const target = this.owners.get(topic) ?? (await this.lookUp(topic));
    if (!('url' in target)) return;
    this.remember(topic, target);
    for (const purpose of purposes) this.pool.prepare(target, purpose);
  }

  /** Call this when a topic may have moved to another broker. */
  forget(topic: string): void {
    this.owners.delete(topic);
  }

  private remember(topic: string, owner: Target): void {
    if (this.owners.size >= MAX_OWNERS) this.owners.clear();
    this.owners.set(topic, owner);
  }

  /** Returns a connection that ends at a broker, even through a proxy. Watches and the limit of message sizes need one. */
  anyBroker(): Promise<Connection | Refusal> {
    return this.firstReachable(ANY_BROKER);
  }

  /** Returns a connection to a broker or to a proxy itself. Only a proxy knows that it must name itself in look-ups. */
  forLookUps(): Promise<Connection | Refusal> {
    return this.firstReachable({});
  }

  /** Connects to the first reachable service URL. If none is reachable, falls back to an open direct connection to a broker. */
  private async firstReachable(onward: Omit<Target, 'url'>): Promise<Connection | Refusal> {
    let refusal = unreachable('no service URL');
    for (const url of this.serviceUrls) {
      const connection = await this.connect({ url, ...onward });
      if (connection instanceof Connection) {
        this.serviceUrls = [url, ...this.serviceUrls.filter((other) => other !== url)];
        return connection;
      }
      refusal = connection;
    }
    for (const connection of this.pool.open('control')) {
      const { url, proxiedBroker } = connection.target;
      // A connection to a service URL may end at a proxy, and then serves only the purpose for which it was opened.
      if (proxiedBroker === undefined && !this.serviceUrls.some(({ text }) => text === url.text)) return connection;
    }
    return refusal;
  }

  private async lookUp(topic: string): Promise<Target | Refusal> {
    const { isTls, listenerName: advertisedListenerName } = this.settings;
    let connection = await this.forLookUps();
    let authoritative = false;
    for (let hops = 0; hops <= MAX_REDIRECTS; hops++) {
      if (!(connection instanceof Connection)) return connection;
      const result = await connection.repeatable({ topic, what: 'the look-up' }, 'lookupResponse', (requestId) => ({
        lookup: { topic, requestId, authoritative, advertisedListenerName },
      }));
      if (result.type !== 'answered') return result;
      const { response, error = 0, message, brokerServiceUrl, brokerServiceUrlTls } = result.answer;
      if (response !== CONNECT && response !== REDIRECT) return refused(error, message);
      const named = (isTls ? brokerServiceUrlTls : brokerServiceUrl) ?? '';
      const url = parseServiceUrl(named);
      // A proxy names the address that it uses itself. Its scheme differs from ours if TLS ends at the proxy, or begins there.
      if (url !== undefined && response === CONNECT && result.answer.proxyThroughServiceUrl) {
        return through(connection.target.url, url);
      }
      if (url?.tls !== isTls)
        return unreachable(`look-up of ${topic}: ${show(named)} is not a URL of the scheme in use`);
      // A broker redirects to a peer cluster if its own cluster does not have the namespace.
      const other = this.settings.otherClusterAt?.(url.text);
      if (other !== undefined) {
        return unreachable(
          `look-up of ${topic}: the broker names ${url.text}, which is an address of the cluster ${other}, and gets no token of this cluster`,
        );
      }
      if (response === CONNECT) return { url };
      connection = await this.connect({ url });
      authoritative = result.answer.authoritative ?? false;
    }
    return unreachable(`look-up of ${topic}: more than ${MAX_REDIRECTS} redirects`);
  }

  private connect(target: Target): Promise<Connection | Refusal> {
    return this.pool.use(target, 'control', (connection) => connection);
  }
}

/** Returns the address for reaching a broker: its own URL, or the URL of a proxy plus the broker's host and port. */
function through(serviceUrl: ServiceUrl, broker: ServiceUrl): Target {
  return serviceUrl.text === broker.text ? { url: broker } : { url: serviceUrl, proxiedBroker: broker.authority };
}

/** Only the owner of a topic knows that a subscription has a consumer. */
function isBusy({ code }: { readonly type: string; readonly code?: number }): boolean {
  return code === SERVER_ERROR.consumerBusy;
}

function isNotServed(result: { readonly type: string; readonly code?: number }): boolean {
  return result.type === 'refused' && result.code === SERVER_ERROR.serviceNotReady;
}
