import type { Content } from './entries.js';

const PERIOD_MS = 60_000;
const nothing = () => ({ messages: 0, bytes: 0 });

/** The rates at which a topic is written. A broker works them out once a minute, and reports 0 until then. */
export class Inflow {
  private period = 0;
  private current = nothing();
  private previous = nothing();

  add(nowMs: number, { payloads, bytes }: Content): void {
    this.advance(nowMs);
    this.current.messages += payloads.length;
    this.current.bytes += bytes.length;
  }

  rates(nowMs: number): { msgRateIn: number; msgThroughputIn: number } {
    this.advance(nowMs);
    const seconds = PERIOD_MS / 1_000;
    return { msgRateIn: this.previous.messages / seconds, msgThroughputIn: this.previous.bytes / seconds };
  }

  private advance(nowMs: number): void {
    const period = Math.floor(nowMs / PERIOD_MS);
    if (period === this.period) return;
    this.previous = period === this.period + 1 ? this.current : nothing();
    this.current = nothing();
    this.period = period;
  }
}
