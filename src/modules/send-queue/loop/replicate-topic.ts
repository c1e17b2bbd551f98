/** The loop for one topic and destination: the parts that its segments share, the work that it repeats, and its status. */
import type { SourcePosition } from '../../entry/index.js';
import { checkInteger, checkObject } from '../../errors.js';
import type { Segment } from '../../layout/index.js';
import type { MessageHashes } from '../../re-batcher/index.js';
import { TICK_MS } from '../../tasks/index.js';
import { IdleCheck } from './idle-check.js';
import { checkedLayout } from './layout-changes.js';
import { Memory } from './memory.js';
import type { ReplicateTopicOptions, ReplicationDestination, ReplicationSource } from './ports.js';
import { Run } from './run.js';
import type { SegmentSender } from './segment-sender.js';
import { SegmentTree } from './segment-tree.js';
import { checkPorts, settingsOf } from './settings.js';
import type { Shared } from './shared.js';
import { SharedCall } from './shared-call.js';
import type { ReplicationStatus, TopicReplication } from './status.js';

/** Each read waits for the layout, so a call of `layout` that hangs must soon be overtaken. */
const LAYOUT_PATIENCE_MS = 1_000;

/**
 * Copies a topic in any format to one destination until the signal aborts: each message once, and each key in order. It follows splits
 * and merges on both sides, retries failed calls, stores its progress, and heals a restore or a failover of either cluster. A failure
 * holds up only its own segment and the descendants of that segment. Two loops for the same destination do no harm.
 * Throws `invalidArgument` for an invalid port or option.
 *
 * @example
 * ```ts
 * function replicate<Data, Message extends MessageHashes>(
 *   source: ReplicationSource<Data>,
 *   destination: ReplicationDestination<Data>,
 *   format: BatchFormat<Data, Message>,
 * ) {
 *   const wait = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
 *   return replicateTopic(source, destination, { destinationCluster: 'west', format, wait, onError: console.error });
 * }
 * ```
 */
export function replicateTopic<Data, Message extends MessageHashes>(
  source: ReplicationSource<Data>,
  destination: ReplicationDestination<Data>,
  options: ReplicateTopicOptions<Data, Message>,
): TopicReplication {
  checkPorts(source, destination);
  const settings = settingsOf(options, source.cluster);
  const run = new Run(options);
  run.distinguishBy(`${source.cluster} ${settings.destinationCluster}`);
  const layout = new SharedCall(run, {
    name: 'layout',
    patienceMs: LAYOUT_PATIENCE_MS,
    work: async () => checkedLayout(await source.layout()),
    onValue: (value) => tree.follow(value),
  });
  const shared: Shared<Data, Message> = {
    run,
    source,
    destination,
    format: options.format,
    budget: options.budget,
    settings,
    layout,
    memory: new Memory(settings),
    counts: { verbatim: { copies: 0, bytes: 0 }, part: { copies: 0, bytes: 0 } },
    isRetained: (producer) => [...tree.senders].some((sender) => sender.source.producer === producer),
  };
  const tree: SegmentTree<Data, Message> = new SegmentTree(shared);
  const idleCheck = new IdleCheck(shared, tree);
  /** The read of the layout that the start or the last `wake` has asked for. */
  let awaitedLayout = layout.refresh();

  function poll(): void {
    layout.refresh();
    for (const { state } of tree.senders) if (state.type === 'copying') state.copier.reader.poll();
  }

  function check(): void {
    idleCheck.call.refresh();
    for (const { state, source: segment } of tree.senders) {
      if (state.type === 'waiting' || state.type === 'opening') segment.lookout.look();
      if (state.type !== 'copying') continue;
      segment.watch.check();
      state.copier.reader.noteUnconfirmed();
    }
  }

  function wake(segmentId?: number): void {
    const sender = segmentId === undefined ? undefined : tree.get(checkInteger('segmentId', segmentId));
    // A write to an unknown or a drained segment shows that the layout has changed.
    if (sender?.state.type !== 'copying') awaitedLayout = layout.refresh();
    for (const { state } of sender === undefined ? tree.senders : [sender]) {
      if (state.type === 'copying') state.copier.reader.wake();
    }
  }

  function isDrained(segment: Segment): boolean {
    checkObject('segment', segment);
    const sender = tree.get(segment.segmentId);
    if (run.isOver || sender?.state.type !== 'drained') return false;
    const { segment: known, progress } = sender.source;
    if (known.createdAtMs !== segment.createdAtMs || known.sealedAtMs !== segment.sealedAtMs) return false;
    if (!sender.release.hasEndLasted || progress.saved !== progress.current) return false;
    // After the pruning, only the children can show that the destination has lost copies of this segment.
    return tree.childrenOf(sender).every(hasStoredItsInheritance);
  }

  function deletableUpTo(segmentId: number): SourcePosition | undefined {
    const sender = tree.get(checkInteger('segmentId', segmentId));
    const isOpen = sender?.state.type === 'copying' || sender?.state.type === 'drained';
    return isOpen && !run.isOver ? sender.release.deletableUpTo : undefined;
  }

  function status(): ReplicationStatus {
    const senders = [...tree.senders];
    const segments = senders.map((sender) => sender.status()).sort((a, b) => a.segmentId - b.segmentId);
    const failure = layout.failure ?? idleCheck.call.failure;
    const isWell = !run.isOver && failure === undefined && segments.every((one) => one.failure === undefined);
    return {
      isCaughtUp: isWell && layout.hasServed(awaitedLayout) && senders.every(isCaughtUp),
      failure,
      verbatim: { ...shared.counts.verbatim },
      rebatched: { ...shared.counts.part },
      segments,
    };
  }

  run.every(settings.pollMs, poll);
  run.every(settings.checkEveryMs, check);
  run.every(TICK_MS, () => {
    layout.poll();
    idleCheck.call.poll();
  });
  run.keepTime();
  const done = run.done.finally(() => {
    for (const sender of tree.senders) sender.close();
  });
  return { done, wake, isDrained, deletableUpTo, status };
}

function hasStoredItsInheritance<Data, Message extends MessageHashes>(child: SegmentSender<Data, Message>): boolean {
  return child.state.type !== 'loading' && child.release.hasStoredInheritance;
}

function isCaughtUp<Data, Message extends MessageHashes>({ state }: SegmentSender<Data, Message>): boolean {
  return state.type === 'drained' || (state.type === 'copying' && state.copier.isCaughtUp);
}
