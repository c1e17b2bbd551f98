/** Asks the destination regularly whether it still has all copies, because no request would show a restore on an idle topic. */
import type { MessageHashes } from '../../re-batcher/index.js';
import type { SegmentSender, State } from './segment-sender.js';
import type { SegmentTree } from './segment-tree.js';
import type { Shared } from './shared.js';
import { SharedCall } from './shared-call.js';
import { askForView } from './view.js';

/** Limits the size of a response. */
const SEGMENTS_PER_REQUEST = 64;

interface Suspect<Data, Message extends MessageHashes> {
  readonly sender: SegmentSender<Data, Message>;
  /** Its state at the time of the request. */
  readonly state: State<Data, Message>;
}

interface Result<Data, Message extends MessageHashes> {
  readonly startMs: number;
  readonly suspects: readonly Suspect<Data, Message>[];
}

export class IdleCheck<Data, Message extends MessageHashes> {
  readonly call: SharedCall<Result<Data, Message>>;
  #intactAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly shared: Shared<Data, Message>,
    private readonly tree: SegmentTree<Data, Message>,
  ) {
    this.call = new SharedCall(shared.run, {
      name: 'describe',
      patienceMs: shared.settings.checkEveryMs,
      work: () => this.#findSuspects(),
      onValue: (result) => this.#take(result),
    });
  }

  /** The last time at which the destination is known to have had the copies of all drained segments. */
  get intactAtMs(): number {
    return this.#intactAtMs;
  }

  async #findSuspects(): Promise<Result<Data, Message>> {
    const startMs = this.shared.run.nowMs;
    const checked = [...this.tree.senders]
      .filter((sender) => this.#isYoungest(sender))
      .map((sender) => ({ sender, state: sender.state, progress: sender.source.progress.current }))
      .filter(({ progress }) => progress.evidence.length + progress.inherited.length > 0);
    const suspects: Suspect<Data, Message>[] = [];
    for (let i = 0; i < checked.length && !this.shared.run.isOver; i += SEGMENTS_PER_REQUEST) {
      const some = checked.slice(i, i + SEGMENTS_PER_REQUEST);
      const sources = some.flatMap(({ sender, progress }) => sender.source.sourcesOf(progress));
      const view = await askForView(this.shared, sources);
      suspects.push(...some.filter(({ sender, progress }) => sender.source.lossesIn(view, progress) !== undefined));
    }
    return { startMs, suspects };
  }

  /** A segment has inherited the evidence of its ancestors. So the check needs an old segment only while a child cannot stand for it. */
  #isYoungest(sender: SegmentSender<Data, Message>): boolean {
    if (sender.state.type !== 'drained') return sender.state.type === 'copying';
    return this.tree.childrenOf(sender).some(({ state }) => state.type !== 'copying' && state.type !== 'drained');
  }

  #take({ startMs, suspects }: Result<Data, Message>): void {
    if (suspects.length === 0) this.#intactAtMs = startMs;
    // A segment whose state has changed has made its own comparison since.
    const unchanged = suspects.filter(({ sender, state }) => {
      return sender.state === state && this.tree.get(sender.source.segment.segmentId) === sender;
    });
    this.tree.reopen(unchanged.map(({ sender }) => sender));
  }
}
