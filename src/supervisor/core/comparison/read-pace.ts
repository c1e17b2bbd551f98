/**
 * Decides how fast a comparison reads a partition or a segment whose dispatch rate it shares with applications. A broker sends all
 * that a reader has asked for, and then makes every consumer wait until the excess is paid off. So the reader asks for little at a time.
 */

/** Amounts for each second. As a limit, infinity means none. */
export interface Rate {
  readonly messages: number;
  readonly bytes: number;
}

export function isLimited({ messages, bytes }: Rate): boolean {
  return Number.isFinite(messages) || Number.isFinite(bytes);
}

/** Half of what other consumers leave of a limit, and at least a twentieth of it. */
export function shareOf(limit: Rate, used: Rate): Rate {
  const share = (unit: keyof Rate) => Math.max(limit[unit] / 20, (limit[unit] - used[unit]) / 2);
  return { messages: share('messages'), bytes: share('bytes') };
}

/** One request asks for the entries of this time. */
const WINDOW_MS = 250;
/** A read that rests much longer counts as broken. */
const MAX_WAIT_MS = 8_000;
/** With an unknown limit, the rate grows with each prompt delivery, and falls if the broker holds one back. In messages a second. */
const SEARCH = { first: 200, least: 50, most: 1e7, heldBackMs: 150, fall: 3, quickGrowth: 1.25, slowGrowth: 1.02 };
const OVERTAKEN_MS = 50;

export class ReadPace {
  private rate: Rate;
  private growth = SEARCH.quickGrowth;
  /** The shortest time of a delivery, which is that of the network. */
  private promptMs = Number.POSITIVE_INFINITY;
  private freeAtMs = 0;
  /** The time that a large one of the recent entries takes of the rate. */
  private entryMs: number | undefined;

  constructor(private readonly share: Rate | 'unknown') {
    this.rate = share === 'unknown' ? { messages: SEARCH.first, bytes: Number.POSITIVE_INFINITY } : share;
  }

  /** True if the limit is unknown, so that only the broker's deliveries can show it. */
  get isSearching(): boolean {
    return this.share === 'unknown';
  }

  /** How many entries the next request may ask for. */
  get entries(): number {
    return Math.max(1, Math.floor(WINDOW_MS / (this.entryMs ?? WINDOW_MS)));
  }

  waitMs(nowMs: number): number {
    return Math.max(0, Math.floor(this.freeAtMs - nowMs));
  }

  received({ messages, bytes }: Rate, nowMs: number): void {
    const ms = 1_000 * Math.max(messages / this.rate.messages, bytes / this.rate.bytes);
    this.entryMs = Math.max(ms, 0.9 * (this.entryMs ?? 0));
    this.freeAtMs = Math.min(nowMs + MAX_WAIT_MS, Math.max(this.freeAtMs, nowMs) + ms);
  }

  /**
   * Call this when a request is served, with the longest wait for one of its entries. `overtakenMs` is the longest time by which the
   * broker's answer to a later question has come before an entry. A lost packet or a pause of either side delays both alike.
   */
  served(longestMs: number, overtakenMs: number): void {
    if (!this.isSearching) return;
    this.promptMs = Math.min(this.promptMs, longestMs);
    const isHeldBack = longestMs - this.promptMs >= SEARCH.heldBackMs && overtakenMs >= OVERTAKEN_MS;
    if (isHeldBack) this.growth = SEARCH.slowGrowth;
    const wanted = this.rate.messages * (isHeldBack ? 1 / SEARCH.fall : this.growth);
    const messages = Math.min(SEARCH.most, Math.max(SEARCH.least, wanted));
    this.entryMs &&= (this.entryMs * this.rate.messages) / messages;
    this.rate = { ...this.rate, messages };
  }
}
