/** A local OAuth2 server that issues tokens for client credentials. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface TokenAnswer {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: unknown;
}

export interface TokenServer {
  readonly url: string;
  /** The form fields of each request for a token. */
  readonly requests: readonly Readonly<Record<string, string>>[];
  stop(): Promise<void>;
}

/** Starts an OAuth2 server. `description` overrides fields of its discovery document. */
export async function startTokenServer(
  answer: (form: Readonly<Record<string, string>>, authorization?: string) => TokenAnswer | Promise<TokenAnswer>,
  description: Readonly<Record<string, unknown>> = {},
): Promise<TokenServer> {
  const requests: Readonly<Record<string, string>>[] = [];
  const server = createServer(async (request, response) => {
    const send = ({ status = 200, headers = {}, body }: TokenAnswer) => {
      response.writeHead(status, { 'content-type': 'application/json', ...headers }).end(JSON.stringify(body));
    };
    if (request.url === '/realm/.well-known/openid-configuration') {
      return send({ body: { token_endpoint: `${url}/token`, ...description } });
    }
    const isForm = request.headers['content-type']?.startsWith('application/x-www-form-urlencoded');
    if (request.method !== 'POST' || request.url !== '/realm/token' || !isForm) return send({ status: 404, body: {} });
    const form = Object.fromEntries(new URLSearchParams(await text(request)));
    requests.push(form);
    send(await answer(form, request.headers.authorization));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/realm`;
  return {
    url,
    requests,
    async stop() {
      server.closeAllConnections();
      server.close();
      await once(server, 'close');
    },
  };
}
