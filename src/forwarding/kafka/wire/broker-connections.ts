/** One connection to each broker. A broker serves the requests of a connection in order, so long requests need their own set. */
import type { Connection, ConnectionPool } from '@platformatic/kafka';
import { type Address, nameOf } from '../decide/layout.js';
import type { KafkaClientOptions } from '../types.js';
import { type Client, reasonOf } from './client.js';
import { withoutCredentials, withTokenCheck } from './credentials.js';

export type Request<Response> = (connection: Connection) => Promise<Response>;

export class BrokerConnections {
  readonly #pool: ConnectionPool;
  readonly #options: KafkaClientOptions;

  constructor(
    readonly client: Client,
    options: KafkaClientOptions,
  ) {
    const checked: object = { ...options, sasl: withTokenCheck(options.sasl) };
    this.#options = options;
    this.#pool = new client.ConnectionPool(options.clientId ?? 'isthmus', checked);
    // The pool forgets a connection that has ended or failed. Its timer for the next authentication, or its half-closed
    // socket, would keep the process alive.
    this.#pool.on('connecting', ({ connection }) => {
      connection.once('close', () => connection.close(() => undefined));
      connection.once('error', () => connection.socket?.destroy());
    });
  }

  get requestTimeoutMs(): number | undefined {
    return this.#options.requestTimeout ?? undefined;
  }

  /** Returns the response, also if it has error codes, because an error of one partition says nothing about the others. */
  async send<Response>(address: Address, request: Request<Response>): Promise<Response> {
    try {
      return await request(await this.#pool.get(address));
    } catch (error) {
      if (error instanceof this.client.ResponseError) return error.response as Response;
      // The client's error is no `cause`, because it can hold the bytes of an authentication.
      throw new Error(`broker ${nameOf(address)}: ${withoutCredentials(reasonOf(error), this.#options)}`);
    }
  }

  /** Fails the requests under way, and all later requests. */
  async close(): Promise<void> {
    const sockets = Array.from(this.#pool, ([, connection]) => connection.socket);
    const closing = this.#pool.close();
    // The pool would wait until each socket has connected and sent its bytes.
    for (const socket of sockets) socket?.destroy();
    await closing;
  }
}
