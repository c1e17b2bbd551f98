/** The network between a process and a distant cluster: TCP relays on loopback that delay bytes, and fail on request. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

/** `out` leads from the process to the cluster. */
export type Way = 'out' | 'back';

/**
 * - `cut`: connections are reset, also new ones.
 * - `swallow`: bytes and closes vanish. A connection that has lost any is reset when the fault ends, because TCP has no gaps.
 * - `hold`: bytes and closes arrive when the fault ends, as TCP sends them again after an outage.
 */
export type LinkFault = { readonly type: 'cut' } | { readonly type: 'swallow' | 'hold'; readonly ways: readonly Way[] };

/** A relay stops reading from a socket while it has this many of its bytes. */
const WINDOW_BYTES = 4 * 1024 * 1024;

export interface LinkOptions {
  /**
   * If true, the link has two more delays of TCP: a new connection needs one round trip before it carries bytes, and bytes count
   * against the window until their acknowledgement has come back.
   */
  readonly isLikeTcp?: boolean;
}

/** What both ways of a connection know about their link. */
interface Wire {
  readonly oneWayMs: number;
  readonly isLikeTcp: boolean;
  carriedBytes: number;
  sentAtMs(way: Way, bytes: number): number;
}

export class Link implements Wire {
  /** The bytes that all relays have delivered, in both ways. */
  carriedBytes = 0;
  /** The bandwidth of each way. All connections share it, in one queue that drops nothing. */
  bytesPerSecond = Number.POSITIVE_INFINITY;
  private readonly freeAtMs = { out: 0, back: 0 };
  readonly isLikeTcp: boolean;
  private readonly servers: Server[] = [];
  private readonly streams = new Set<Stream>();
  private fault: LinkFault | undefined;

  /** `oneWayMs` may be changed later. That also affects open connections. */
  constructor(
    public oneWayMs: number,
    { isLikeTcp = false }: LinkOptions = {},
  ) {
    this.isLikeTcp = isLikeTcp;
  }

  /** Opens a relay to a port on loopback, and returns the port of the relay. By default, the system chooses that port. */
  async relayTo(port: number, ownPort = 0): Promise<number> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => {
      near.on('error', () => undefined);
      if (this.fault?.type === 'cut') return void near.resetAndDestroy();
      const far = connect({ host: '127.0.0.1', port, allowHalfOpen: true, noDelay: true });
      far.on('error', () => undefined);
      this.carry('out', near, far);
      this.carry('back', far, near);
    });
    this.servers.push(server);
    await once(server.listen(ownPort, '127.0.0.1'), 'listening');
    return (server.address() as AddressInfo).port;
  }

  /** Queues bytes, and returns the time at which the last of them has left. */
  sentAtMs(way: Way, bytes: number): number {
    this.freeAtMs[way] = Math.max(performance.now(), this.freeAtMs[way]) + (1_000 * bytes) / this.bytesPerSecond;
    return this.freeAtMs[way];
  }

  /** How long new bytes would wait for the bandwidth. */
  get queuedMs(): number {
    return Math.max(0, Math.max(this.freeAtMs.out, this.freeAtMs.back) - performance.now());
  }

  fail(fault: LinkFault): void {
    this.fault = fault;
    if (fault.type === 'cut') for (const stream of this.streams) stream.reset();
  }

  heal(): void {
    this.fault = undefined;
    for (const stream of this.streams) stream.recover();
  }

  close(): void {
    this.fail({ type: 'cut' });
    for (const server of this.servers) server.close();
  }

  private carry(way: Way, from: Socket, to: Socket): void {
    const faultType = () =>
      this.fault?.type !== 'cut' && this.fault?.ways.includes(way) ? this.fault.type : undefined;
    const stream = new Stream(way, from, to, this, faultType);
    this.streams.add(stream);
    to.once('close', () => {
      if (!stream.hasGap) this.streams.delete(stream);
    });
  }
}

/** One way of a connection. */
class Stream {
  hasGap = false;
  private readonly queue: { readonly dueMs: number; readonly item: Buffer | 'end' | 'reset' }[] = [];
  /** The bytes that count against the window. */
  private windowBytes = 0;
  private timer: NodeJS.Timeout | undefined;
  /** When the handshake of the connection has ended. */
  private readonly openAtMs: number;

  constructor(
    private readonly way: Way,
    private readonly from: Socket,
    private readonly to: Socket,
    private readonly wire: Wire,
    private readonly faultType: () => 'swallow' | 'hold' | undefined,
  ) {
    this.openAtMs = wire.isLikeTcp ? performance.now() + 2 * wire.oneWayMs : 0;
    from.on('data', (bytes: Buffer) => this.add(bytes));
    from.on('end', () => this.add('end'));
    from.on('close', (hadError) => hadError && this.add('reset'));
    to.on('drain', () => this.deliver());
  }

  reset(): void {
    this.hasGap = false;
    this.from.destroy();
    this.to.destroy();
  }

  recover(): void {
    if (this.hasGap) this.reset();
    else this.deliver();
  }

  private add(item: Buffer | 'end' | 'reset'): void {
    const sentAtMs = this.wire.sentAtMs(this.way, typeof item === 'string' ? 0 : item.length);
    this.queue.push({ dueMs: Math.max(sentAtMs, this.openAtMs) + this.wire.oneWayMs, item });
    if (typeof item !== 'string') this.windowBytes += item.length;
    if (this.windowBytes > WINDOW_BYTES) this.from.pause();
    if (this.timer === undefined) this.deliver();
  }

  private deliver(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    for (let next = this.queue[0]; next !== undefined; next = this.queue[0]) {
      if (this.faultType() === 'hold' || this.to.writableNeedDrain) return;
      const waitMs = next.dueMs - performance.now();
      if (waitMs > 0) {
        this.timer = setTimeout(() => this.deliver(), Math.ceil(waitMs));
        return;
      }
      this.queue.shift();
      const { item } = next;
      if (typeof item !== 'string') this.acknowledge(item.length);
      if (this.faultType() === 'swallow') this.hasGap = true;
      else if (item === 'end') this.to.end();
      else if (item === 'reset') this.to.destroySoon();
      else this.write(item);
    }
  }

  private write(bytes: Buffer): void {
    this.wire.carriedBytes += bytes.length;
    this.to.write(bytes);
  }

  private acknowledge(bytes: number): void {
    const release = () => {
      this.windowBytes -= bytes;
      if (this.windowBytes <= WINDOW_BYTES) this.from.resume();
    };
    if (this.wire.isLikeTcp) setTimeout(release, this.wire.oneWayMs);
    else release();
  }
}
