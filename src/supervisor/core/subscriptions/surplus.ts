/**
 * The surplus of a standby: the messages that it keeps for a subscription, and that consumers on the active cluster will not get. Each
 * reading can show a few that the next acknowledgements remove, so only a surplus that lasts is reported.
 */

const LASTING_MS = 60_000;

export class Surplus {
  /** The latest count. */
  messages = 0;
  /** True if each count for a minute has had some messages. */
  isLasting = false;
  private sinceMs: number | undefined;

  note(messages: number, nowMs: number): void {
    this.messages = messages;
    this.sinceMs = messages === 0 ? undefined : (this.sinceMs ?? nowMs);
    this.isLasting = nowMs - (this.sinceMs ?? nowMs) >= LASTING_MS;
  }
}
