/** Posts bodies over connections that stay open. An idle connection does not keep the process alive. */
import http, { type ClientRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import https from 'node:https';
import type { SecureContext } from 'node:tls';
import { codeOf } from './failures.js';
import { readBody } from './read-body.js';

/** An idle connection closes after this time, or a second before the timeout that its server announces. Load balancers often wait 60 s. */
const IDLE_MS = 50_000;

export interface ConnectionOptions {
  readonly headers: Readonly<Record<string, string>>;
  readonly secureContext: SecureContext | undefined;
  readonly timeoutMs: number;
  readonly maxResponseBytes: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export class Connections {
  readonly #plain: http.Agent;
  readonly #secure: https.Agent;

  constructor(private readonly options: ConnectionOptions) {
    const { secureContext } = options;
    const kept = { keepAlive: true, noDelay: true, timeout: IDLE_MS };
    this.#plain = new http.Agent(kept);
    this.#secure = new https.Agent({ ...kept, ...(secureContext && { secureContext }) });
  }

  async post(url: URL, body: Buffer): Promise<HttpResponse> {
    const { timeoutMs, maxResponseBytes } = this.options;
    const request = this.#open(url, body.length);
    const { promise: failure, reject } = Promise.withResolvers<never>();
    request.on('error', reject);
    // A limit on the whole request would never let a large batch through a narrow link.
    request.setTimeout(timeoutMs, () => reject(new Error(`the connection has been silent for ${timeoutMs} ms`)));
    const responded = new Promise<IncomingMessage>((resolve) => request.on('response', resolve));
    request.end(body);

    let response: IncomingMessage | undefined;
    try {
      response = await Promise.race([responded, failure]);
      const bytes = await Promise.race([readBody(response, maxResponseBytes), failure]);
      if (bytes === undefined) {
        throw new Error(
          `the response has more than ${maxResponseBytes} bytes: check the URL, or raise \`maxResponseBytes\``,
        );
      }
      // The server has refused the request without the rest of its body.
      if (!request.writableFinished) request.destroy();
      return { status: response.statusCode ?? 0, headers: response.headers, body: bytes };
    } catch (error) {
      request.destroy();
      // A server can close an idle connection while a request is on its way. Each retry uses up one such connection.
      const wasStale =
        request.reusedSocket && response === undefined && ['ECONNRESET', 'EPIPE'].includes(codeOf(error));
      if (wasStale) return this.post(url, body);
      throw error;
    }
  }

  #open(url: URL, length: number): ClientRequest {
    const { headers, timeoutMs } = this.options;
    // This timeout covers the wait for a connection, and that of `setTimeout` begins after it.
    const options = { method: 'POST', headers: { ...headers, 'content-length': length }, timeout: timeoutMs };
    if (url.protocol === 'http:') return http.request(url, { ...options, agent: this.#plain });
    return https.request(url, { ...options, agent: this.#secure });
  }
}
