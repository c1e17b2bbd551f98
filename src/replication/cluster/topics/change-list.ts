/** Follows the list of changed topics, if the store has one. A topic that the list does not name needs no look. */
import { SharedCall } from '../../send-queue/internal.js';
import type { ClusterClock } from '../clock.js';
import { checkedChanges } from '../records.js';
import type { ClusterStore, StoreChanges } from '../store.js';

const ASK_EVERY_MS = 500;
/** After so long without a result, the polls take over. */
const PATIENCE_MS = 5_000;

interface Result extends StoreChanges {
  /** The elapsed time at the start of the call. */
  readonly atMs: number;
}

export class ChangeList {
  readonly #call: SharedCall<Result> | undefined;
  /** Each change before its `atMs` has been given to `onChanged`. */
  #last: { readonly token: string; readonly atMs: number } | undefined;
  /** Undefined while the list does not count. It is a time of the ticks. */
  #answeredAtMs: number | undefined;
  #isWanted = false;

  /** `onChanged` gets undefined if any topic can have changed. It is called before `seenAtMs` advances. */
  constructor(
    store: Pick<ClusterStore<unknown>, 'changes'>,
    private readonly clock: ClusterClock,
    private readonly onChanged: (names: readonly string[] | undefined) => void,
  ) {
    const { changes } = store;
    if (changes === undefined) return;
    const run = clock.newRun({}, (report) => clock.pass(report));
    clock.start(() => run.done);
    this.#call = new SharedCall(run, {
      name: 'changes',
      patienceMs: PATIENCE_MS,
      work: async () => {
        const atMs = clock.elapsedMs;
        const since = this.#last?.token;
        const { token, topics } = checkedChanges(await changes.call(store, since));
        return { token, atMs, topics: since === undefined ? undefined : topics };
      },
      onValue: (result) => this.#take(result),
    });
  }

  get isWorking(): boolean {
    return this.#answeredAtMs !== undefined;
  }

  get seenAtMs(): number {
    return this.#last?.atMs ?? Number.NEGATIVE_INFINITY;
  }

  get failure(): string | undefined {
    return this.#call?.failure;
  }

  /** Asks at the next tick. */
  askSoon(): void {
    this.#isWanted = true;
  }

  /** Call it at the start, and at each tick. */
  tick(): void {
    const { nowMs } = this.clock;
    this.#call?.poll();
    if (this.#isWanted || nowMs % ASK_EVERY_MS === 0) this.#call?.refresh();
    this.#isWanted = false;
    if (nowMs - (this.#answeredAtMs ?? nowMs) < PATIENCE_MS) return;
    this.#answeredAtMs = undefined;
    this.onChanged(undefined);
  }

  #take({ token, topics, atMs }: Result): void {
    this.#answeredAtMs = this.clock.nowMs;
    this.onChanged(topics);
    this.#last = { token, atMs };
  }
}
