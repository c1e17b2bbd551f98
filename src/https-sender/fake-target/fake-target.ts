/**
 * A target server for tests: it listens on loopback, answers like the broker over HTTPS, and stores messages in memory. Tests can
 * replace its answers while it runs.
 */
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { IsthmusError } from '../../modules/errors.js';
import { defaultCodecs, detached } from '../../platform/index.js';
import type { TargetAnswer } from './answers.js';
import { decode, type SentMessage } from './batch.js';
import { kindOf, type RequestKind, TargetBroker } from './broker.js';
import { createAuthority, type ServerCertificate } from './certificates.js';
import { type TargetSettings, type TargetTopic, type TargetUser, topicOf } from './topics.js';

/** The options of `startFakeTarget`. */
export interface FakeTargetOptions {
  readonly settings?: Partial<TargetSettings>;
  /** Topics by name; default one, `orders`, with the ID `00000000000000aa`. */
  readonly topics?: Readonly<Record<string, Partial<TargetTopic>>>;
  /** Users by name; default `replicator`, who may produce to every topic. */
  readonly users?: Readonly<Record<string, Partial<TargetUser>>>;
  /** The names in the certificate; default `localhost` and `127.0.0.1`. */
  readonly names?: readonly string[];
}

/** A request that a `FakeTarget` has received. */
export interface SeenRequest {
  readonly atMs: number;
  readonly method: string;
  readonly path: string;
  readonly kind: RequestKind;
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** The user in the Authorization header, even if the password is wrong; undefined without the header. */
  readonly user: string | undefined;
  readonly bodyBytes: number;
  /** The number of messages in a batch; undefined if the body cannot be parsed. */
  readonly messages: number | undefined;
  /** The HTTP status of the answer; undefined until there is one. */
  status: number | undefined;
}

/**
 * A hook that overrides the fake target server's response to a request. Call `handle` to process the request normally and get the
 * normal response. Return undefined to reset the connection.
 */
export type Responder = (
  request: SeenRequest,
  handle: () => TargetAnswer,
) => TargetAnswer | undefined | Promise<TargetAnswer | undefined>;

const PASSWORD = 'a password of the fake target';

/**
 * Starts a target server for tests on a loopback port.
 *
 * @example
 * ```ts
 * const target = await startFakeTarget();
 * console.log(`give the sender the URL ${target.url}`);
 * await target.down();
 * ```
 */
export async function startFakeTarget(given: FakeTargetOptions = {}): Promise<FakeTarget> {
  const options = detached(given);
  const { zstd } = await defaultCodecs();
  const broker = new TargetBroker((body, maxBytes) => {
    if (zstd === undefined) throw new IsthmusError('codecUnavailable', 'zstd: no package for it is installed');
    return zstd.decompress(body, undefined, maxBytes);
  });
  Object.assign(broker.settings, options.settings);
  for (const [name, topic] of Object.entries(options.topics ?? { orders: {} })) {
    broker.topics.set(name, topicOf(name, topic));
  }
  for (const [name, user] of Object.entries(options.users ?? { replicator: {} })) {
    broker.users.set(name, { password: PASSWORD, isAdmin: false, mayProduce: true, ...user });
  }
  const target = new FakeTarget(broker, options.names);
  await target.up();
  return target;
}

interface Listening {
  readonly server: Server;
  readonly sockets: ReadonlySet<Duplex>;
}

/** A target server for tests. It listens on loopback, stores messages in memory, and lets a test replace its answers. */
export class FakeTarget {
  readonly requests: SeenRequest[] = [];
  connections = 0;
  /** Decides how each request is answered from now on. If undefined, the server answers without faults. */
  respond: Responder | undefined;
  private readonly authority = createAuthority();
  readonly #certificate: ServerCertificate;
  private port = 0;
  #running: Listening | undefined;

  constructor(
    /** The fake server's settings, topics, users and stored messages. Tests may change them while the server runs. */
    readonly broker: TargetBroker,
    names?: readonly string[],
  ) {
    this.#certificate = this.authority.issue(names && { names });
  }

  get caPem(): string {
    return this.authority.pem;
  }

  /** The base URL without a trailing slash. It stays the same after `down` and `up`. */
  get url(): string {
    return `https://127.0.0.1:${this.port}`;
  }

  /** The username and password of the first user that is configured on the fake target server. */
  get credential(): { readonly username: string; readonly password: string } {
    const [[username, { password }] = ['', { password: '' }]] = this.broker.users;
    return { username, password };
  }

  /** The messages that have reached a topic, in the order in which a consumer would read them. */
  stored(topic = 'orders'): readonly SentMessage[] {
    return this.broker.stored(topic);
  }

  /** The messages that were answered with 202, in the order of the answers. With one node, this equals `stored`. */
  accepted(topic = 'orders'): readonly SentMessage[] {
    return this.broker.accepted(topic);
  }

  /** Stops listening and resets all connections. Requests in progress are lost. */
  async down(): Promise<void> {
    const running = this.#running;
    if (running === undefined) return;
    this.#running = undefined;
    const closed = new Promise((resolve) => running.server.close(resolve));
    // Also close connections during their TLS handshake, which the HTTPS server does not know yet.
    for (const socket of running.sockets) socket.destroy();
    await closed;
  }

  /** Starts to listen again, with another certificate if one is given. */
  async up({ certificatePem: cert, keyPem: key }: ServerCertificate = this.#certificate): Promise<void> {
    if (this.#running !== undefined) return;
    const sockets = new Set<Duplex>();
    // Leave closing idle connections to the sender. A close by the server could race with a new request.
    const options = {
      keepAliveTimeout: 300_000,
      cert,
      key,
      minVersion: 'TLSv1.2',
      ALPNProtocols: ['http/1.1'],
    } as const;
    const server = createServer(options, (request, response) => {
      this.serve(request, response, server).catch(() => response.destroy());
    });
    server.on('connection', (socket) => {
      this.connections++;
      sockets.add(socket);
      socket.once('close', () => sockets.delete(socket));
    });
    server.listen(this.port, '127.0.0.1');
    await once(server, 'listening');
    this.port = (server.address() as AddressInfo).port;
    this.#running = { server, sockets };
  }

  private async serve(request: IncomingMessage, response: ServerResponse, server: Server): Promise<void> {
    const body = await buffer(request);
    const { method = 'GET', url: path = '/' } = request;
    const headers = request.headers as Record<string, string | undefined>;
    const seen = this.note(method, path, headers, body);
    const handle = () => {
      if (this.#running?.server !== server) throw new Error('the server went down before it handled the request');
      return this.broker.handle({ method, path, headers }, body);
    };
    const answer = await (this.respond ?? ((_, answered) => answered()))(seen, handle);
    if (answer === undefined) return void response.destroy();
    seen.status = answer.status;
    response.writeHead(answer.status, { ...answer.headers, 'content-length': answer.body.length }).end(answer.body);
  }

  private note(method: string, path: string, headers: SeenRequest['headers'], body: Buffer): SeenRequest {
    const { authorization, ...others } = headers;
    const [user] = Buffer.from((authorization ?? '').replace(/^basic /i, ''), 'base64')
      .toString()
      .split(':', 1);
    const seen: SeenRequest = {
      atMs: Date.now(),
      method,
      path,
      kind: kindOf(path),
      headers: others,
      bodyBytes: body.length,
      user: authorization && user,
      messages: decode(body.toString())?.length,
      status: undefined,
    };
    this.requests.push(seen);
    return seen;
  }
}
