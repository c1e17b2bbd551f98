/** Carries the requests of a broker over HTTP, as `POST /CLUSTER/METHOD` with a list of arguments. It has neither TLS nor authentication. */
import { createServer, type Server } from 'node:http';
import { json } from 'node:stream/consumers';
import type { Broker } from './broker.js';

/** Each request must end, because a request without a response holds up its topics. */
const TIMEOUT_MS = 10_000;

export function serverFor(cluster: string, broker: Broker): Server {
  // Each path names the cluster. Otherwise a client with a wrong address would change another cluster.
  const routes = new Map(Object.entries(broker).map(([method, handle]) => [pathOf(cluster, method), handle]));
  return createServer(async (request, response) => {
    try {
      const handle = routes.get(request.url ?? '');
      if (handle === undefined) throw new Error(`the cluster ${cluster} has no route ${request.url}`);
      const values = await json(request);
      if (!Array.isArray(values)) throw new Error(`the body is ${JSON.stringify(values)}: must be a list of arguments`);
      const result = await handle(...values);
      response.end(JSON.stringify(result ?? null));
    } catch (error) {
      response.writeHead(500, { 'content-type': 'text/plain' }).end(String(error));
    }
  });
}

/** The broker of a cluster in another process. */
export function connect(cluster: string, address: string): Broker {
  async function call<Result>(method: keyof Broker, values: readonly unknown[]): Promise<Result> {
    const url = new URL(pathOf(cluster, method), address);
    const body = JSON.stringify(values);
    const response = await fetch(url, { method: 'POST', body, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${url} responds with ${response.status}: ${text}`);
    return JSON.parse(text);
  }

  return {
    receive: (...values) => call('receive', values),
    createTopic: (...values) => call('createTopic', values),
    deleteTopic: (...values) => call('deleteTopic', values),
    produce: (...values) => call('produce', values),
    consume: (...values) => call('consume', values),
    acknowledge: (...values) => call('acknowledge', values),
    changeLayout: (...values) => call('changeLayout', values),
    segments: (...values) => call('segments', values),
    untilAllCopied: (...values) => call('untilAllCopied', values),
    removePeer: (...values) => call('removePeer', values),
    status: (...values) => call('status', values),
  };
}

function pathOf(cluster: string, method: string): string {
  return `/${encodeURIComponent(cluster)}/${method}`;
}
