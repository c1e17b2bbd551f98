/**
 * Carries the requests of a broker over HTTP, as `POST /CLUSTER/METHOD`. The body is a list of arguments in JSON, except for `receive`.
 * It has neither TLS nor authentication.
 */
import { createServer, type IncomingMessage, request, type Server } from 'node:http';
import { finished } from 'node:stream/promises';
import type { Broker } from './broker.js';
import { formatRequest, parseRequest } from './request-body.js';
import { encode } from './utf8.js';

/** Each request must end, because a request without a response holds up its topics. */
const TIMEOUT_MS = 10_000;

export function serverFor(cluster: string, broker: Broker): Server {
  // Each path names the cluster. Otherwise a client with a wrong address would change another cluster.
  const routes = new Map(Object.entries(broker).map(([method, handle]) => [pathOf(cluster, method), handle]));
  return createServer(async (input, output) => {
    try {
      const handle = routes.get(input.url ?? '');
      if (handle === undefined) throw new Error(`the cluster ${cluster} has no route ${input.url}`);
      const body = await bodyOf(input);
      const values = input.url === pathOf(cluster, 'receive') ? [parseRequest(body)] : JSON.parse(body.join(''));
      if (!Array.isArray(values)) throw new Error(`the body is ${JSON.stringify(values)}: must be a list of arguments`);
      const result = await handle(...values);
      output.end(JSON.stringify(result ?? null));
    } catch (error) {
      output.writeHead(500, { 'content-type': 'text/plain' }).end(String(error));
    }
  });
}

/** The broker of a cluster in another process. */
export function connect(cluster: string, address: string): Broker {
  async function post<Result>(method: keyof Broker, body: readonly string[]): Promise<Result> {
    const url = new URL(pathOf(cluster, method), address);
    // `fetch` would need more CPU time for each request and each byte.
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const output = request(url, { method: 'POST', signal: AbortSignal.timeout(TIMEOUT_MS) }, resolve);
      const { bytes, release } = encode(body);
      output.on('error', reject).end(bytes, release);
    });
    const text = (await bodyOf(response)).join('');
    if (response.statusCode !== 200) throw new Error(`${url} responds with ${response.statusCode}: ${text}`);
    return JSON.parse(text);
  }

  function call<Result>(method: keyof Broker, values: readonly unknown[]): Promise<Result> {
    return post(method, [JSON.stringify(values)]);
  }

  return {
    receive: (value) => post('receive', formatRequest(value)),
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

async function bodyOf(message: IncomingMessage): Promise<string[]> {
  const pieces: string[] = [];
  message.setEncoding('utf8').on('data', (piece) => pieces.push(piece));
  await finished(message);
  return pieces;
}
