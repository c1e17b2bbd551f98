/**
 * Sends a peer the messages that this cluster has got back after a restore. They are copies, so no loop sends them. A peer that joins or is
 * rebuilt later would lack them, and its first newer copy would keep them out for good.
 */
import type { Frontier, OriginPlace } from '../../../modules/dedup-keys/index.js';
import { formatSourcePosition, isAfter } from '../../../modules/entry/index.js';
import { show } from '../../../modules/errors.js';
import type { Layout } from '../../../modules/layout/index.js';
import { FULL_RANGE, overlaps } from '../../../modules/ring/index.js';
import { SECOND_MS } from '../intervals.js';
import type { FirstCopy } from '../link/index.js';
import { frontierIn, readStoredPlaces } from '../origins/index.js';
import { layoutOf, readFacts } from '../records.js';
import { admits } from '../topic-rule.js';
import { type Had, NoTags, type RefillContext, type RefillPeer, readHad } from './context.js';
import { inParallel } from './in-parallel.js';
import { describeRejected, type RefillRules, type RefillState, TopicRefill } from './topic-refill.js';

/** The first seconds of a link belong to its backlog. */
const SWEEP_AFTER_MS = 5_000;
const RETRY_MS = 30_000;
const TOPICS_AT_ONCE = 32;

export interface ReturnContext<Data> extends RefillContext<Data> {
  topicNames(): readonly string[] | undefined;
  untilAllCopied(peer: string, topic: string): Promise<void>;
}

interface Sweep {
  /** The start of the link to which it belongs. */
  readonly starts: number;
}

export class ReturnedCopies<Data> {
  /** The last sweep for each peer. An earlier sweep ends. */
  #sweeps = new WeakMap<RefillPeer<Data>, Sweep>();

  constructor(private readonly context: ReturnContext<Data>) {}

  /** A quiet topic has no first copy, so each start of a link looks at all topics. */
  start(): void {
    const { clock, senders } = this.context;
    clock.every(SECOND_MS, () => {
      for (const peer of senders.values()) {
        if (!peer.isRunning || this.#sweeps.get(peer)?.starts === peer.starts) continue;
        const sweep = { starts: peer.starts };
        this.#sweeps.set(peer, sweep);
        clock.start(() => this.#sweep(peer, sweep));
      }
    });
  }

  /** Further copies have returned, or this node has further topics. The cluster that has brought the copies may not send to each peer. */
  sweepAgain(): void {
    this.#sweeps = new WeakMap();
  }

  /** The rule of this peer has changed its result for the topic. A sweep that begins later looks at all topics anyway. */
  sweepTopic(peer: RefillPeer<Data>, topic: string): void {
    const sweep = this.#sweeps.get(peer);
    if (sweep !== undefined) this.context.clock.start(() => this.#sweep(peer, sweep, [topic]));
  }

  /** Rejects if the first copy must wait. The returned copies that are deleted are given up, because that copy would pass them anyway. */
  async sendBefore(peer: RefillPeer<Data>, topic: string, layout: Layout, first: FirstCopy): Promise<void> {
    const { access, clock } = this.context;
    const origin = this.context.settings.cluster;
    const isBefore = ({ range, position }: OriginPlace) =>
      overlaps(range, first.range) && isAfter(first.position, position);
    const returned = await access.read(topic, 'urgent', (reads) =>
      readStoredPlaces(reads, layout, { origin, range: first.range }),
    );
    const had = returned.some(isBefore) ? await readHad(this.context, topic, origin) : undefined;
    if (had === undefined) return;
    const before = (all: Frontier) => frontierIn(all.places().filter(isBefore), first.range);
    const ends = { stored: before(had.stored), refilled: before(had.refilled), frontier: before(had.frontier) };
    const [gap] = await this.#send(peer, { ...had, ...ends }, { acceptsGaps: true, isWanted: isBefore });
    if (gap === undefined) return;
    const found = `the peer lacks messages up to ${formatSourcePosition(gap.position)} that this cluster had got back, and has deleted`;
    clock.report('trimmed', found, { topic, peer: peer.name });
  }

  /** Without `names`, it looks at all topics. */
  async #sweep(peer: RefillPeer<Data>, sweep: Sweep, names?: readonly string[]): Promise<void> {
    const { clock } = this.context;
    let open = names;
    for (let pauseMs = SWEEP_AFTER_MS; open?.length !== 0; pauseMs = RETRY_MS) {
      await clock.sleep(pauseMs);
      if (peer.isClosed || !peer.isRunning || this.#sweeps.get(peer) !== sweep) return;
      const topics = open ?? this.context.topicNames();
      if (topics === undefined) continue;
      const failed: string[] = [];
      await inParallel(topics, TOPICS_AT_ONCE, (topic) =>
        this.#sendAll(peer, topic).catch((cause: unknown) => {
          failed.push(topic);
          if (!peer.isRunning || peer.isClosed) return;
          clock.report('callFailed', 'sending the returned copies has failed', { topic, peer: peer.name, cause });
        }),
      );
      open = failed;
    }
  }

  /** It stops at a gap, because another cluster can still have those messages. */
  async #sendAll(peer: RefillPeer<Data>, topic: string): Promise<void> {
    const { context } = this;
    const origin = context.settings.cluster;
    if (!admits(peer.rule, topic)) return;
    const returned = await context.access.read(topic, 'background', async (reads) =>
      readStoredPlaces(reads, layoutOf(await readFacts(reads)), { origin, range: FULL_RANGE }),
    );
    const had = returned.length > 0 ? await readHad(context, topic, origin) : undefined;
    if (had === undefined) return;
    // The own batches from before the restore must arrive first.
    await context.untilAllCopied(peer.name, topic);
    await this.#send(peer, had, { acceptsGaps: false });
  }

  async #send(
    peer: RefillPeer<Data>,
    had: Had,
    rules: Omit<RefillRules, 'checkSignal'>,
  ): Promise<readonly OriginPlace[]> {
    const { context } = this;
    const own = { ...had, audience: await context.readAudience(had.topic.name) };
    const state: RefillState = { copies: 0, failures: 0 };
    try {
      const refill = new TopicRefill(context, peer, own, { ...rules, checkSignal() {} }, state);
      const { gaps } = await refill.run();
      if (state.rejected === undefined) return gaps;
      const remedy = `Remove the cause, or call sendCopiesOf(${show(had.origin)}) with skipRejected on another cluster`;
      throw new Error(`the peer rejects the returned batch ${describeRejected(had.origin, state.rejected)}. ${remedy}`);
    } catch (error) {
      if (error instanceof NoTags) return [];
      throw error;
    }
  }
}
