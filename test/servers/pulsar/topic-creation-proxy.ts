/**
 * A proxy in front of the admin REST API of a real cluster. It records every request, so that a test can check that none could
 * create a topic. It can also answer requests itself.
 */
import { once } from 'node:events';
import {
  createServer,
  request as httpRequest,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http';

/** Patterns of the read-only admin requests that topic look-ups and `isthmus check` send. */
const LOOK_UPS = [
  /^GET namespaces\/[^/?]+\/[^/?]+$/,
  /^GET namespaces\/[^/?]+\/[^/?]+\/topics\?mode=ALL$/,
  /^GET persistent\/[^/?]+\/[^/?]+\/[^/?]+\/partitions$/,
  /^GET scalable\/[^/?]+\/[^/?]+(\/[^/?]+)?$/,
  /^GET scalable\/[^/?]+\/[^/?]+\/[^/?]+\/segments\/\d+\/stats$/,
  /^GET scalable\/[^/?]+\/[^/?]+\/[^/?]+\/autoScalePolicy$/,
  /^GET topic\/[^/?]+\/[^/?]+\/[^/?]+\/(messageTTL|delayedDelivery)(\?isGlobal=true)?$/,
  /^GET (scalable|persistent)\/[^/?]+\/[^/?]+\/[^/?]+\/stats$/,
];

export class RecordingProxy {
  /** Method and path of each request, such as `GET persistent/...`, in order of arrival. */
  readonly requests: string[] = [];
  /** If set, every request gets this answer instead of the cluster's. */
  answer: { readonly status: number; readonly body: string } | undefined;

  private constructor(
    private readonly server: Server,
    private readonly target: string,
  ) {}

  static async start(adminUrl: string): Promise<RecordingProxy> {
    const server = createServer();
    const proxy = new RecordingProxy(server, adminUrl);
    server.on('request', (request, response) => proxy.pass(request, response));
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    return proxy;
  }

  get url(): string {
    const address = this.server.address();
    if (address === null || typeof address === 'string') throw new Error('the proxy does not listen');
    return `http://127.0.0.1:${address.port}`;
  }

  /** Returns the recorded admin requests for a topic or namespace, except those known to be read-only. */
  changes(path: string): readonly string[] {
    return this.requests.filter((line) => line.includes(path) && !LOOK_UPS.some((form) => form.test(line)));
  }

  /** The requests that create a topic, partitions or segments, as `METHOD PATH`. */
  creations(path: string): readonly string[] {
    const form = /^(PUT|POST) (persistent|scalable)(\/[^/?]+){3}(\/partitions|\/createMissedPartitions)?(\?.*)?$/;
    return this.requests.filter((line) => line.includes(path) && form.test(line));
  }

  async stop(): Promise<void> {
    this.server.closeAllConnections();
    this.server.close();
    await once(this.server, 'close');
  }

  private pass(request: IncomingMessage, response: ServerResponse): void {
    const { method = '', url = '', headers } = request;
    this.requests.push(`${method} ${url.replace('/admin/v2/', '')}`);
    if (this.answer !== undefined) {
      request.resume();
      response.writeHead(this.answer.status).end(this.answer.body);
      return;
    }
    const onward = httpRequest(new URL(url, this.target), { method, headers }, (answer) => {
      response.writeHead(answer.statusCode ?? 502, answer.headers);
      answer.pipe(response);
    });
    onward.on('error', () => response.destroy());
    request.pipe(onward);
  }
}
