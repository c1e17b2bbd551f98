/** A consumer of the first topic that takes its token of `readTopic` from cluster to cluster, and the rules for what it gets. */
import { messageOf } from '../../modules/errors.js';
import { contains } from '../../modules/ring/index.js';
import type { Gap } from '../../replication/index.js';
import { BrokenInvariant } from '../histories/broken-invariant.js';
import type { BrokerCluster } from './cluster.js';
import { type BrokerJudge, nameOf, type Written } from './judge.js';
import type { MessagePage } from './setup.js';

export class MovingConsumer {
  #token: string | undefined;
  readonly #received = new Set<Written>();
  /** The messages that a gap may have stood for. They may be missing, or come late from another cluster. */
  readonly #inGaps = new Set<Written>();
  /** For each origin, producer and key. */
  readonly #lastOfStream = new Map<string, Written>();

  constructor(private readonly judge: BrokerJudge) {}

  /** Reads one page, or, without `maxBatches`, all that the cluster has. */
  async read(cluster: BrokerCluster, maxBatches?: number): Promise<void> {
    for (let isDone = false; !isDone;) {
      const before = this.#token;
      const page = await this.#nextPage(cluster, maxBatches);
      if (page === undefined) return;
      this.#take(cluster, page);
      isDone = page.isAtEnd || maxBatches !== undefined;
      if (!isDone && page.token === before) fail(`does not advance on ${cluster.name}`);
    }
  }

  /** Call it when the clusters have caught up. Each cluster must then complete the consumer, and the others must have nothing new. */
  async finish(clusters: readonly BrokerCluster[]): Promise<void> {
    if (this.#token === undefined) return;
    for (const cluster of clusters) {
      await this.read(cluster);
      const missing = this.judge.dueMessages().find((message) => {
        return message.place === undefined && !this.#received.has(message) && !this.#inGaps.has(message);
      });
      if (missing !== undefined) fail(`ends on ${cluster.name} without ${nameOf(missing)}, and was told of no gap`);
    }
  }

  async #nextPage(cluster: BrokerCluster, maxBatches: number | undefined): Promise<MessagePage | undefined> {
    try {
      return await cluster.spared('readTopic', () => cluster.regions?.readPage?.(this.#token, maxBatches));
    } catch (error) {
      if (error instanceof BrokenInvariant) throw error;
      return fail(`gets an error on ${cluster.name}: ${messageOf(error)}`);
    }
  }

  #take({ name }: BrokerCluster, { messages, gaps, mayRepeat, token }: MessagePage): void {
    const { judge } = this;
    if (mayRepeat && !judge.hasRestored) fail(`meets a copy without a tag on ${name}`);
    for (const gap of gaps) this.#noteGap(name, gap);
    for (const message of messages.map((one) => judge.identify(name, one))) {
      const gets = `gets ${nameOf(message)} on ${name}`;
      if (message.place !== undefined) fail(`${gets}, which belongs in another topic`);
      const isRepeated = this.#received.has(message);
      if (isRepeated && !mayRepeat) fail(`${gets} for the second time`);
      this.#received.add(message);
      if (!isRepeated) this.#checkOrder(message, gets);
    }
    this.#token = token;
  }

  #noteGap(cluster: string, { origin, range, upTo }: Gap): void {
    const { judge } = this;
    if (!judge.mayHaveDeleted && !judge.hasRestored) {
      fail(`is told on ${cluster} of a gap in the messages of ${origin} up to ${upTo}, although no batch is deleted`);
    }
    for (const message of judge.messagesFrom(origin)) {
      if (contains(range, judge.segmentHashOf(message))) this.#inGaps.add(message);
    }
  }

  #checkOrder(message: Written, gets: string): void {
    if (message.state === 'undone') return;
    const stream = `${message.origin} ${message.producer} ${message.key}`;
    const last = this.#lastOfStream.get(stream);
    const isLate = last !== undefined && last.state !== 'undone' && last.number > message.number;
    if (!isLate) this.#lastOfStream.set(stream, message);
    else if (!this.#inGaps.has(message)) fail(`${gets} after message ${last.number}`);
  }
}

function fail(what: string): never {
  throw new BrokenInvariant(`tokens: the consumer that moves with \`readTopic\` ${what}`);
}
