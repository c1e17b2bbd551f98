/** The network between simulated processes and servers. Each connection keeps its order, and has its own delays. */
import { Dice } from './dice.js';
import type { Loop, Process } from './loop.js';

export interface HttpRequest {
  readonly method: string;
  readonly url: URL;
  readonly body: string | undefined;
  readonly token?: string | undefined;
}

export interface HttpAnswer {
  readonly status: number;
  readonly text: string;
}

/** One end of a connection. */
export interface Peer {
  onBytes(bytes: Uint8Array): void;
  onClose(): void;
}

export interface Server {
  readonly name: string;
  readonly isUp: boolean;
  /** Returns the server's end of a new connection. `client` leads to the other end. */
  accept(client: Peer, process: Process): Peer;
  /** Calls `answer` once; with undefined if the connection breaks. */
  serve(request: HttpRequest, process: Process, answer: (answer: HttpAnswer | undefined) => void): void;
}

/** The names under `.invalid` exist in no real network. */
export const hostOf = (server: string): string => `${server}.invalid`;

/** One direction of a connection. While its route is blocked, it keeps what was sent, as TCP does. */
export class Pipe {
  private queue: { readonly atMs: number; readonly deliver: () => void }[] = [];
  private isScheduled = false;

  constructor(
    private readonly route: Route,
    private readonly receiver: Process | undefined,
  ) {}

  send(deliver: () => void, bytes = 0): void {
    const { route } = this;
    const leavesAtMs = this.receiver === undefined ? route.transmit(bytes) : route.loop.nowMs;
    this.queue.push({ atMs: leavesAtMs + route.delayMs(), deliver });
    this.schedule();
  }

  /** Loses what is in flight. */
  clear(): void {
    this.queue = [];
  }

  schedule(): void {
    const { loop } = this.route;
    const [first] = this.queue;
    if (this.isScheduled || first === undefined) return;
    this.isScheduled = true;
    loop.after(Math.max(0, first.atMs - loop.nowMs), () => this.deliverDue(), this.receiver);
  }

  private deliverDue(): void {
    const { route } = this;
    this.isScheduled = false;
    if (route.isBlocked) return void route.waiting.add(this);
    while ((this.queue[0]?.atMs ?? Number.POSITIVE_INFINITY) <= route.loop.nowMs) this.queue.shift()?.deliver();
    this.schedule();
  }
}

/** The way between the processes of one name and one server. */
export class Route {
  /** For each open connection, the function that breaks it. */
  readonly connections = new Set<(tellsServer: boolean) => void>();
  readonly waiting = new Set<Pipe>();
  /** The longest usual delay. */
  latencyMs: number;
  private blocks = 0;
  private freeAtMs = 0;

  constructor(
    readonly loop: Loop,
    private readonly dice: Dice,
    latencyMs: number,
    /** The bandwidth towards the server. All connections wait in one queue for it. */
    private readonly bytesPerSecond: number,
  ) {
    this.latencyMs = latencyMs;
  }

  get isBlocked(): boolean {
    return this.blocks > 0;
  }

  /** Returns the time at which bytes for the server have left the queue. */
  transmit(bytes: number): number {
    this.freeAtMs = Math.max(this.freeAtMs, this.loop.nowMs) + (1_000 * bytes) / this.bytesPerSecond;
    return Math.floor(this.freeAtMs);
  }

  /** A few packets take much longer, so that connections overtake each other. */
  delayMs(): number {
    return this.dice.int(1, this.dice.chance(0.02) ? 10 * this.latencyMs : this.latencyMs);
  }

  /** Lets no packet pass until the returned function is called. */
  block(): () => void {
    this.blocks++;
    return () => {
      if (--this.blocks > 0) return;
      for (const pipe of this.waiting) pipe.schedule();
      this.waiting.clear();
    };
  }

  cut(tellsServer: boolean): void {
    for (const cut of [...this.connections]) cut(tellsServer);
  }
}

export class Network {
  private readonly servers = new Map<string, Server>();
  private readonly routes = new Map<string, Route>();

  constructor(
    private readonly loop: Loop,
    private readonly latencyMs: number,
    private readonly bytesPerSecond = Number.POSITIVE_INFINITY,
  ) {}

  add(server: Server): void {
    this.servers.set(hostOf(server.name), server);
  }

  /** Throws for an unknown host, so that no simulated process reaches a real one. */
  server(host: string): Server {
    const server = this.servers.get(host);
    if (server === undefined) throw new Error(`the simulated network has no host ${host}`);
    return server;
  }

  route(process: string, server: string): Route {
    const key = `route ${process} ${server}`;
    const route =
      this.routes.get(key) ?? new Route(this.loop, new Dice(this.loop.seed, key), this.latencyMs, this.bytesPerSecond);
    this.routes.set(key, route);
    return route;
  }
}
