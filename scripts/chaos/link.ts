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

export class Link {
  private readonly servers: Server[] = [];
  private readonly streams = new Set<Stream>();
  private fault: LinkFault | undefined;

  constructor(private readonly oneWayMs: number) {}

  /** Opens a relay to a port on loopback, and returns the port of the relay. */
  async relayTo(port: number): Promise<number> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => {
      near.on('error', () => undefined);
      if (this.fault?.type === 'cut') return void near.resetAndDestroy();
      const far = connect({ host: '127.0.0.1', port, allowHalfOpen: true, noDelay: true });
      far.on('error', () => undefined);
      this.carry('out', near, far);
      this.carry('back', far, near);
    });
    this.servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return (server.address() as AddressInfo).port;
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
    const stream = new Stream(from, to, this.oneWayMs, faultType);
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
  private queuedBytes = 0;
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly from: Socket,
    private readonly to: Socket,
    private readonly delayMs: number,
    private readonly faultType: () => 'swallow' | 'hold' | undefined,
  ) {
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
    this.queue.push({ dueMs: performance.now() + this.delayMs, item });
    if (typeof item !== 'string') this.queuedBytes += item.length;
    if (this.queuedBytes > WINDOW_BYTES) this.from.pause();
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
      if (typeof item !== 'string') this.queuedBytes -= item.length;
      if (this.queuedBytes <= WINDOW_BYTES) this.from.resume();
      if (this.faultType() === 'swallow') this.hasGap = true;
      else if (item === 'end') this.to.end();
      else if (item === 'reset') this.to.destroySoon();
      else this.to.write(item);
    }
  }
}
