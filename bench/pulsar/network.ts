/** Controls the process that delays the connections between clusters. Wait for each call before the next one. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import type { RelayRequest } from './relay-process.js';

export class Network {
  private readonly child = fork(new URL('relay-process.ts', import.meta.url), { execArgv: ['--import', 'tsx'] });
  private readonly ended = new AbortController();

  constructor() {
    this.child.once('exit', () => this.ended.abort(new Error('the process of the link has ended')));
  }

  get pid(): number | undefined {
    return this.child.pid;
  }

  /** Opens a relay to a port, and returns the port of the relay. By default, the system chooses that port. */
  relayTo(port: number, ownPort = 0): Promise<number> {
    return this.ask({ type: 'relay', port, ownPort });
  }

  /** Sets the round trip of all relays, also for open connections. */
  async setRoundTrip(roundTripMs: number): Promise<void> {
    await this.ask({ type: 'delay', roundTripMs });
  }

  /** Sets the bandwidth that all relays share, or lifts the limit. Resolves when the bytes that wait now have left. */
  async setBandwidth(bytesPerSecond?: number): Promise<void> {
    await this.ask({ type: 'bandwidth', bytesPerSecond });
  }

  /** Returns the bytes that all relays have carried, in both directions. */
  carriedBytes(): Promise<number> {
    return this.ask({ type: 'count' });
  }

  async stop(): Promise<void> {
    if (this.ended.signal.aborted) return;
    this.child.kill();
    await once(this.child, 'exit');
  }

  private async ask(request: RelayRequest): Promise<number> {
    const answered = once(this.child, 'message', { signal: this.ended.signal });
    this.child.send(request);
    return (await answered)[0] as number;
  }
}
