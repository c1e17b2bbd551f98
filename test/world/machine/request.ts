/** Stands in for an HTTP request of Node, with the members that the adapter uses. Each request has its own connection. */
import { EventEmitter } from 'node:events';
import type { Process } from './loop.js';
import { type HttpAnswer, type HttpRequest, type Network, Pipe, type Route, type Server } from './network.js';

export class SimulatedRequest extends EventEmitter {
  readonly reusedSocket = false;
  private readonly server: Server;
  private readonly route: Route;
  private readonly up: Pipe;
  private hasEnded = false;

  constructor(
    network: Network,
    private readonly process: Process,
    private readonly target: Omit<HttpRequest, 'body'>,
    private readonly onResponse: (response: object) => void,
  ) {
    super();
    this.server = network.server(target.url.hostname);
    this.route = network.route(process.name, this.server.name);
    this.up = new Pipe(this.route, undefined);
  }

  end(body?: string): void {
    const { server, process, route } = this;
    if (this.hasEnded) return;
    const down = new Pipe(route, process);
    route.connections.add(this.cut);
    this.up.send(() => {
      if (!server.isUp) return down.send(() => this.destroy(new Error('connect ECONNREFUSED')));
      server.serve({ ...this.target, body }, process, (answer) => {
        down.send(() => {
          this.emit('socket', { connecting: false });
          if (answer === undefined) this.cut();
          else this.respond(answer);
        });
      });
    });
  }

  destroy(error: Error): void {
    if (!this.finish()) return;
    this.up.clear();
    this.process.after(0, () => {
      this.emit('error', error);
      this.emit('close');
    });
  }

  /** The server may have got the request, so the connection counts as established. */
  private readonly cut = (): void => {
    this.process.after(0, () => {
      this.emit('socket', { connecting: false });
      this.destroy(new Error('socket hang up'));
    });
  };

  private respond({ status, text }: HttpAnswer): void {
    if (!this.finish()) return;
    this.onResponse({
      statusCode: status,
      headers: {},
      async *[Symbol.asyncIterator]() {
        yield Buffer.from(text);
      },
    });
    this.emit('close');
  }

  /** Returns false if the request had ended before. */
  private finish(): boolean {
    if (this.hasEnded) return false;
    this.hasEnded = true;
    this.route.connections.delete(this.cut);
    return true;
  }
}
