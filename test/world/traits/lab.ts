/** The tools of a script that observes a broker. It cannot tell the model from a real one. Each script has its own namespace. */

import { encodeMessage, type OuterFields } from '../../../src/modules/entry/index.js';
import { AdminHttp } from '../../../src/pulsar/adapter/admin/http.js';
import {
  type Consumer,
  createPulsarClient,
  type EntryPosition,
  type ProducerOptions,
  type PulsarClient,
  type SubscribeOptions,
} from '../../../src/pulsar/adapter/index.js';
import { readEntry } from '../broker/entries.js';

/** A broker as a script uses it. Not each one has tokens. */
export interface Site {
  readonly serviceUrl: string;
  readonly adminUrl: string;
  /** The cluster with which this one can replicate. */
  readonly peer?: Site;
  token?(role: string, validSeconds: number): string;
  /** Kills the broker, and starts it again. */
  kill(): Promise<void>;
  /** Stops the broker, copies its data, and starts it again. Returns the function that restores the copy. */
  backUp(): Promise<() => Promise<void>>;
}

export const LATEST = { ledgerId: 2n ** 63n - 1n, entryId: 2n ** 63n - 1n };
export const FIRST = { ledgerId: 0n, entryId: 0n };

/** An event that has not come after this time counts as absent. */
const QUIET_MS = 2_000;
const PATIENCE_MS = 150_000;
const REQUEST_MS = 15_000;

type Without<T, Key extends PropertyKey> = T extends unknown ? Omit<T, Key> : never;

export class Lab {
  readonly observations: string[] = [];
  readonly client: PulsarClient;
  /** The scalable topic of the script, and the path of its requests. */
  readonly topic: string;
  readonly path: string;
  /** The segment that the topic has when it is created with one. */
  readonly segment: string;
  private readonly http: AdminHttp;
  private readonly ledgers: bigint[] = [];
  private readers = 0;

  constructor(
    readonly site: Site,
    readonly namespace: string,
    token = site.token && (() => site.token?.('admin', 3_600) ?? ''),
  ) {
    const credentials = token && { token };
    this.client = createPulsarClient({ serviceUrls: [site.serviceUrl], requestTimeoutMs: REQUEST_MS, ...credentials });
    this.http = new AdminHttp({ urls: [site.adminUrl], timeoutMs: 60_000, ...credentials });
    this.topic = `${namespace}/t`;
    this.path = `scalable/${this.topic}`;
    this.segment = `segment://${this.topic}/0000-ffff-0`;
  }

  see(what: string, value: unknown): void {
    this.observations.push(`${what}: ${typeof value === 'string' ? value : JSON.stringify(value)}`);
  }

  /** Ledger ids differ between brokers, so they become letters, in the order in which the script has seen them. */
  show(position: EntryPosition | undefined): string {
    if (position === undefined) return 'none';
    if (!this.ledgers.includes(position.ledgerId)) this.ledgers.push(position.ledgerId);
    return `${String.fromCharCode(65 + this.ledgers.indexOf(position.ledgerId))}:${position.entryId}`;
  }

  pause(ms = QUIET_MS): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, ms));
  }

  async until(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
    for (const endMs = Date.now() + PATIENCE_MS; !(await holds()); await this.pause(500)) {
      if (Date.now() > endMs) return this.see(what, 'never');
    }
  }

  async rest(method: 'GET' | 'PUT' | 'POST' | 'DELETE', path: string, body?: unknown) {
    const answer = await this.http.send({ method, path, body });
    if (answer.type !== 'answered') throw new Error(`${method} ${path}: ${answer.reason}`);
    return { status: answer.status, json: answer.text.startsWith('{') ? JSON.parse(answer.text) : answer.text };
  }

  /** Creates the namespace with policies, and the topic with one segment and registered subscriptions. */
  async create(subscriptions: readonly string[] = [], policies: Readonly<Record<string, unknown>> = {}): Promise<void> {
    await this.rest('PUT', `namespaces/${this.namespace}`);
    for (const [name, value] of Object.entries(policies)) {
      await this.rest('POST', `namespaces/${this.namespace}/${name}`, value);
    }
    await this.rest('PUT', `${this.path}?numInitialSegments=1`, {});
    for (const name of subscriptions) await this.rest('PUT', `${this.path}/subscriptions/${name}?type=QUEUE`);
  }

  /** Unloads the topics, loads the first segment again, and lets the broker finish what it does after a load. */
  async reload(): Promise<void> {
    await this.rest('PUT', `namespaces/${this.namespace}/unload`);
    await this.load();
  }

  async load(): Promise<void> {
    await this.until('a load', async () => (await this.rest('GET', `${this.path}/segments/0/stats`)).status === 200);
    await this.pause();
  }

  /** Returns the backlog of each subscription on each segment, and the active segments that lack it. */
  async backlogs(): Promise<string> {
    type Statistics = { segments: Record<string, { msgBacklog: number }>; uncoveredSegmentIds?: number[] };
    const all: Record<string, Statistics> = (await this.rest('GET', `${this.path}/stats`)).json.subscriptions;
    const lines = Object.entries(all).map(([name, { segments, uncoveredSegmentIds = [] }]) => {
      const backlogs = Object.entries(segments).map(([id, { msgBacklog }]) => `${id}=${msgBacklog}`);
      return [name, ...backlogs, ...uncoveredSegmentIds.map((id) => `${id}=uncovered`)].join(' ');
    });
    return lines
      .filter((line) => !line.startsWith('reader'))
      .sort()
      .join(', ');
  }

  /** Opens a producer. `events` starts with the answer of the broker. */
  async producer(options: Partial<ProducerOptions> = {}) {
    const events: string[] = [];
    const answers = new Map<bigint, (at: EntryPosition | undefined) => void>();
    /** The codes of the refused sends. */
    const errors: number[] = [];
    const opened = await this.client.openProducer(
      { topic: this.segment, ...options },
      {
        onReceipt: ({ sequenceId, at }) => answers.get(sequenceId)?.(at),
        onSendError: ({ sequenceId, code }) => {
          errors.push(code);
          answers.get(sequenceId)?.(undefined);
        },
        onReady: (epoch) => events.push(`ready with epoch ${epoch}`),
        onClosed: ({ type }) => {
          events.push(type);
          for (const answer of answers.values()) answer(undefined);
        },
      },
    );
    const producer = opened.type === 'opened' ? opened.producer : undefined;
    const state = `${producer?.ready ? 'open' : 'waits'}, epoch ${producer?.topicEpoch}, last ${producer?.lastSequenceId}`;
    events.push(opened.type === 'opened' ? state : outcomeOf(opened));
    let next = 0n;
    /** Sends an entry, or a marker for an empty text, and returns its position. */
    const send = (
      text: string,
      fields: Partial<OuterFields> & { readonly key?: string; readonly isChunk?: boolean } = {},
    ) =>
      new Promise<EntryPosition | undefined>((resolve) => {
        const { key: partitionKey, sequenceId = next++ } = fields;
        const isMarker = text === '' && partitionKey === undefined;
        const outer = { publishTimeMs: Date.now(), ...fields, producerName: 'author', sequenceId, partitionKey };
        answers.set(sequenceId, resolve);
        const entry = encodeMessage(Buffer.from(text), { outer: { ...outer, ...(isMarker && { markerType: 1000 }) } });
        producer?.send(sequenceId, 1, entry, isMarker, fields.isChunk);
      });
    return { events, errors, send, maxBytes: producer?.maxMessageBytes, close: async () => producer?.close() };
  }

  /** Sends entries with a producer of its own, and returns their positions. */
  async write(...texts: readonly string[]): Promise<EntryPosition[]> {
    const { send, close } = await this.producer();
    const positions: EntryPosition[] = [];
    for (const text of texts) positions.push((await send(text)) ?? FIRST);
    await close();
    this.see('written', positions.map((one) => this.show(one)).join(' '));
    return positions;
  }

  /** Opens a consumer. `events` starts with the answer of the broker. */
  async consumer(options: Without<SubscribeOptions, 'topic'>, topic = this.segment) {
    const events: string[] = [];
    const result = await this.client.subscribe(
      { topic, ...options },
      {
        onEntry: ({ bytes }) => events.push(readEntry(bytes).payloads.join(' ')),
        // A broker may report the end several times.
        onEndOfTopic: () => events.includes('end') || events.push('end'),
        onClosed: ({ type }) => events.push(type),
      },
    );
    events.push(outcomeOf(result));
    const consumer: Consumer | undefined = result.type === 'subscribed' ? result.consumer : undefined;
    return {
      events,
      flow: (permits: number) => consumer?.flow(permits),
      ack: async (type: 'cumulative' | 'individual', position: EntryPosition = FIRST) =>
        (await consumer?.ackAnswered(type, [position]))?.type,
      seek: async (position: EntryPosition = FIRST) => (await consumer?.seek?.(position))?.type,
      positions: async () => {
        const answer = await consumer?.lastMessageId();
        if (answer?.type !== 'answered') return events.join();
        return `cursor ${this.show(answer.markDelete)}, last ${this.show(answer.last)}`;
      },
      close: async () => consumer?.close(),
    };
  }

  reader(from: EntryPosition) {
    return this.consumer({ subscription: `reader${this.readers++}`, durable: false, from });
  }

  /** Observes where a durable subscription stands, and new readers at the start, at the end and at other positions. */
  async survey(when: string, subscription?: string, ...starts: readonly (EntryPosition | undefined)[]): Promise<void> {
    const look = async (who: string, opening: ReturnType<Lab['consumer']>) => {
      const consumer = await opening;
      this.see(`${when}, ${who}`, await consumer.positions());
      await consumer.close();
    };
    if (subscription !== undefined) await look(subscription, this.consumer({ subscription, durable: true }));
    await look('a reader at the start', this.reader(FIRST));
    await look('a reader at the end', this.reader(LATEST));
    for (const from of starts) await look(`a reader at ${this.show(from)}`, this.reader(from ?? FIRST));
  }

  /** The first position of the ledger in which a subscription stands. */
  async startOfLedger(subscription: string): Promise<EntryPosition | undefined> {
    const events = { onEntry: () => undefined, onClosed: () => undefined };
    const result = await this.client.subscribe({ topic: this.segment, subscription, durable: true }, events);
    if (result.type !== 'subscribed') return undefined;
    const answer = await result.consumer.lastMessageId();
    await result.consumer.close();
    return answer.type === 'answered' && answer.markDelete ? { ...answer.markDelete, entryId: 0n } : undefined;
  }
}

export function outcomeOf(result: { readonly type: string; readonly code?: number }): string {
  return result.type === 'refused' ? `error ${result.code}` : result.type;
}
