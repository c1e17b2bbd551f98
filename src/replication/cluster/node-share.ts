/** This process as one of several nodes: it takes its share of the topics, and leaves it. */
import { checkList, refuseArgument } from '../../modules/errors.js';
import { TICK_MS } from '../../modules/tasks/index.js';
import { checkHostObject } from '../send-queue/internal.js';
import type { ClusterClock } from './clock.js';
import type { ClusterStore, TopicShare } from './store.js';

/** So long does the end of a replication wait for `leave`. Without it, the other nodes only take over later. */
const LEAVE_MS = 2_000;

export class NodeShare {
  #held: TopicShare | undefined;
  /** Undefined until the record of the cluster has been accepted for the first time. */
  #maySend: boolean | undefined;
  #leaving: Promise<void> = Promise.resolve();

  constructor(
    private readonly share: () => TopicShare,
    private readonly clock: ClusterClock,
  ) {}

  /** Returns undefined for a store whose one process sends all topics. */
  static of(store: Pick<ClusterStore<unknown>, 'share'>, clock: ClusterClock): NodeShare | undefined {
    return store.share && new NodeShare(store.share.bind(store), clock);
  }

  /** Before that, an empty share would look like a node that has nothing to do. */
  get hasBegun(): boolean {
    return this.#maySend !== undefined;
  }

  /** A process that cannot use the record of the cluster sends nothing, so it must hold no topics. */
  followRecord(isAccepted: boolean): void {
    if (isAccepted || this.hasBegun) this.#maySend = isAccepted;
    if (!isAccepted) this.#leave();
  }

  /** The first call takes the share, so a failure of `share` is reported and retried like that of a list. */
  async listTopics(): Promise<readonly string[]> {
    if (!this.#maySend || this.clock.isOver) return [];
    this.#held ??= this.#take();
    const names = await this.#held.listTopics();
    checkList('the result of the share', names);
    for (const name of names) if (typeof name !== 'string') refuseArgument('a name in the share', name, 'a text');
    return names;
  }

  /** It only improves a message, so a failure means that the owner is unknown. */
  ownerOf(topic: string): Promise<string | undefined> {
    return Promise.try(() => this.#held?.ownerOf(topic)).catch(() => undefined);
  }

  /** Call it after the end of the clock. It never rejects. */
  async end(): Promise<void> {
    this.#leave();
    let hasLeft = false;
    const left = this.#leaving.then(() => {
      hasLeft = true;
    });
    const { wait } = this.clock.host;
    try {
      for (let ms = 0; !hasLeft && ms < LEAVE_MS; ms += TICK_MS) await Promise.race([left, wait(TICK_MS)]);
    } catch {
      // A `wait` of the host may reject when its signal has aborted.
    }
  }

  #take(): TopicShare {
    const share = this.share();
    checkHostObject('the result of store.share', share, ['listTopics', 'ownerOf', 'leave']);
    return share;
  }

  #leave(): void {
    const held = this.#held;
    if (held === undefined) return;
    this.#held = undefined;
    this.#leaving = Promise.try(() => held.leave()).then(
      () => undefined,
      (cause: unknown) => void this.clock.report('callFailed', 'leave has failed', { cause }),
    );
  }
}
