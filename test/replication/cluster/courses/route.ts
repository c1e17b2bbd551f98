/** The network from one cluster to another. It delays, loses and repeats requests, and loses responses. */
import type { ClusterRequest, Receive } from '../../../../src/replication/index.js';
import type { Time } from '../../send-queue/loop/stage.js';
import type { Dice } from './dice.js';
import { INJECTED } from './site.js';

const TIMEOUT_MS = 10_000;

export class Route {
  cutUntilMs = 0;
  lossyUntilMs = 0;
  mostDelayMs = 0;
  /** Sees each request when its sender hands it over. */
  onSend: ((request: ClusterRequest<string>) => void) | undefined;
  /** The requests that the network has seen, and can deliver again at any time. */
  readonly #stray: ClusterRequest<string>[] = [];

  constructor(
    private readonly time: Time,
    private readonly dice: Dice,
    private readonly receive: Receive<string>,
  ) {}

  readonly send: Receive<string> = async (request) => {
    this.onSend?.(request);
    if (request.batches.length > 0 || this.dice.oneIn(4)) this.#stray.push(request);
    await this.#travel();
    if (this.#isLossy && this.dice.oneIn(8)) this.#deliver(request);
    const response = await this.receive(request);
    await this.#travel();
    return response;
  };

  /** Delivers earlier requests, whose callers have long had a response or an error. */
  deliverLate(): void {
    for (let count = 0; count < 6; count++) {
      const request = this.dice.pick(this.dice.oneIn(2) ? this.#stray : this.#stray.slice(-8));
      if (request !== undefined) this.#deliver(request);
    }
  }

  endFaults(): void {
    this.cutUntilMs = Math.min(this.cutUntilMs, this.time.nowMs);
    this.lossyUntilMs = Math.min(this.lossyUntilMs, this.time.nowMs);
  }

  get #isLossy(): boolean {
    return this.time.nowMs < this.lossyUntilMs;
  }

  #deliver(request: ClusterRequest<string>): void {
    this.receive(request).catch(() => 'nobody waits for this response');
  }

  async #travel(): Promise<void> {
    const { time, dice } = this;
    if (this.mostDelayMs > 0) await time.wait(dice.ms(this.mostDelayMs));
    if (time.nowMs >= this.cutUntilMs && !(this.#isLossy && dice.oneIn(6))) return;
    if (dice.oneIn(6)) await time.wait(TIMEOUT_MS);
    throw new Error(INJECTED);
  }
}
