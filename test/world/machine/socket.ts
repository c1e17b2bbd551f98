/** Stands in for a TCP socket of Node, with the members that the adapter uses. */
import { EventEmitter } from 'node:events';
import type { OnReadOpts } from 'node:net';
import type { Process } from './loop.js';
import { type Network, type Peer, Pipe, type Route } from './network.js';

export class SimulatedSocket extends EventEmitter {
  private readonly route: Route;
  private readonly up: Pipe;
  private readonly down: Pipe;
  private server: Peer | undefined;
  private isClosed = false;

  constructor(
    network: Network,
    private readonly process: Process,
    private readonly options: { readonly host: string; readonly onread: OnReadOpts },
  ) {
    super();
    const server = network.server(options.host);
    this.route = network.route(process.name, server.name);
    this.up = new Pipe(this.route, undefined);
    this.down = new Pipe(this.route, process);
    this.route.connections.add(this.cut);
    process.onEnd.add(this.destroy);
    this.up.send(() => {
      if (!server.isUp) return this.down.send(() => this.fail('connect ECONNREFUSED'));
      const client: Peer = {
        onBytes: (bytes) => this.down.send(() => this.receive(bytes)),
        onClose: () => this.down.send(() => this.fail('read ECONNRESET')),
      };
      this.server = server.accept(client, process);
      this.down.send(() => this.isClosed || this.emit('connect'));
    });
  }

  setNoDelay(): void {}

  cork(): void {}

  uncork(): void {}

  write(bytes: Uint8Array): void {
    if (!this.isClosed) this.up.send(() => this.server?.onBytes(bytes), bytes.length);
  }

  readonly destroy = (): void => {
    if (this.isClosed) return;
    this.release();
    this.up.send(() => this.server?.onClose());
  };

  /** If the server gets no notification, it keeps its end until it misses an answer to its pings. */
  private readonly cut = (tellsServer: boolean): void => {
    const { server } = this;
    this.server = undefined;
    this.up.clear();
    this.down.clear();
    if (tellsServer) this.up.send(() => server?.onClose());
    this.down.send(() => this.fail('read ECONNRESET'));
  };

  private receive(bytes: Uint8Array): void {
    const { buffer, callback } = this.options.onread;
    for (let at = 0; at < bytes.length && !this.isClosed;) {
      const space = typeof buffer === 'function' ? buffer() : buffer;
      const piece = bytes.subarray(at, at + space.length);
      space.set(piece);
      at += piece.length;
      callback(piece.length, space);
    }
  }

  private fail(message: string): void {
    if (this.isClosed) return;
    this.release();
    this.emit('error', new Error(message));
    this.emit('close');
  }

  private release(): void {
    this.isClosed = true;
    this.route.connections.delete(this.cut);
    this.process.onEnd.delete(this.destroy);
  }
}
