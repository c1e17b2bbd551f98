/** Carries the requests over HTTP. Add TLS and authentication before you leave the loopback address. */
import { createServer, type Server } from 'node:http';
import { text } from 'node:stream/consumers';
import { type Post, respond } from './protocol.js';
import type { Store } from './store.js';

const TIMEOUT_MS = 30_000;

export function serverFor(destination: Store): Server {
  return createServer(async (request, response) => {
    try {
      // Each request names its destination. Otherwise a wrong address would let another cluster confirm the copies.
      if (request.url !== pathOf(destination.cluster)) throw new Error(`this is the cluster ${destination.cluster}`);
      response.end(respond(destination, await text(request)));
    } catch (error) {
      response.writeHead(500, { 'content-type': 'text/plain' }).end(String(error));
    }
  });
}

export function postTo(cluster: string, origin: string): Post {
  const url = new URL(pathOf(cluster), origin);
  return async (body) => {
    const response = await fetch(url, { method: 'POST', body, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const result = await response.text();
    if (!response.ok) throw new Error(`${url} responds with ${response.status}: ${result}`);
    return result;
  };
}

function pathOf(cluster: string): string {
  return `/${encodeURIComponent(cluster)}`;
}
