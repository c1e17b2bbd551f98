/** Carries the requests of a broker over HTTP, as `POST /CLUSTER/METHOD`. It has neither TLS nor authentication. */
import { createServer, type Server } from 'node:http';
import { json } from 'node:stream/consumers';
import type { Broker } from './broker.js';

/** Each request must end, because a request without a response holds up its segment. */
const TIMEOUT_MS = 10_000;

export function serverFor(cluster: string, broker: Broker): Server {
  // Each path names the cluster. Otherwise a wrong address would let another cluster confirm the copies.
  const routes = new Map(Object.entries(broker).map(([method, handle]) => [pathOf(cluster, method), handle]));
  return createServer(async (request, response) => {
    try {
      const handle = routes.get(request.url ?? '');
      if (handle === undefined) throw new Error(`the cluster ${cluster} has no route ${request.url}`);
      const result = await handle(await json(request));
      response.end(JSON.stringify(result ?? null));
    } catch (error) {
      response.writeHead(500, { 'content-type': 'text/plain' }).end(String(error));
    }
  });
}

/** The broker of a cluster in another process. */
export function connect(cluster: string, address: string): Broker {
  async function call<Result>(method: keyof Broker, request: unknown = null): Promise<Result> {
    const url = new URL(pathOf(cluster, method), address);
    const body = JSON.stringify(request);
    const response = await fetch(url, { method: 'POST', body, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${url} responds with ${response.status}: ${text}`);
    return JSON.parse(text);
  }

  return {
    describe: (request) => call('describe', request),
    store: (request) => call('store', request),
    exchange: (request) => call('exchange', request),
    produce: (messages) => call('produce', messages),
    consume: () => call('consume'),
    acknowledge: (batches) => call('acknowledge', batches),
    operate: (operation) => call('operate', operation),
    status: () => call('status'),
  };
}

function pathOf(cluster: string, method: string): string {
  return `/${encodeURIComponent(cluster)}/${method}`;
}
