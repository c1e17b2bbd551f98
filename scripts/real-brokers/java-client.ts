/**
 * Runs Pulsar's own Java clients in one process: they produce and consume messages of scalable topics, and compare them. Large
 * numbers of messages stay in the Java process, in named lists called tallies.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { MOVED_POSITION_PROPERTY, SOURCE_POSITION_PROPERTY } from '../../src/modules/entry/index.js';
import type { Cluster } from './brokers.js';
import { CLIENT_STACK, javaTools, javaTools4 } from './java.js';

export type Compression = 'none' | 'lz4' | 'zlib' | 'zstd' | 'snappy';

/**
 * The schema of the messages. `json` has the fields `text` and `number`. `jsonWider` has an additional field, and `jsonOther`
 * is incompatible with both.
 */
export type ValueSchema = 'bytes' | 'string' | 'json' | 'jsonWider' | 'jsonOther';

export interface ProducerSettings {
  /** The name of the producer, to which the client adds `-seg-<segment id>`. By default, the broker chooses a name. */
  readonly producerName?: string;
  readonly schema?: ValueSchema;
  readonly compression?: Compression;
  /** Whether to send batches; default true, or false with `chunkBytes`. */
  readonly batching?: boolean;
  readonly batchMessages?: number;
  readonly batchBytes?: number;
  readonly batchDelayMs?: number;
  /** The client splits larger messages into chunks of this size, in bytes. */
  readonly chunkBytes?: number;
  readonly encryption?: { readonly name: string; readonly publicKeyFile: string };
}

/** A message to send. Without `text` and `hex`, its value is null. */
export interface MessageSpec {
  readonly key?: string;
  /** The value as text. For a JSON schema, the text is JSON. */
  readonly text?: string;
  /** The value as hexadecimal bytes. */
  readonly hex?: string;
  readonly properties?: Readonly<Record<string, string>>;
  readonly eventTimeMs?: number;
  readonly deliverAfterMs?: number;
  readonly deliverAtMs?: number;
  readonly sequence?: number;
  readonly transaction?: JavaTransaction;
}

/** Settings for generated messages. The same settings create the same messages. */
export interface GenerateSettings {
  readonly count: number;
  readonly seed: number;
  /** The text at the start of every value. A number follows, so that all values are different. Default `s<seed>`. */
  readonly name?: string;
  /** Number of keys, default 100, and prefix of their names, default `k`. */
  readonly keys?: number;
  readonly keyPrefix?: string;
  readonly unkeyedPercent?: number;
  /** The smallest and the largest size of a value, in bytes; default 20 and 200. */
  readonly minBytes?: number;
  readonly maxBytes?: number;
  /** If true (default), generated payloads compress to about a quarter of their size. */
  readonly compressible?: boolean;
  /** The rate of sending; by default as fast as the broker accepts messages. */
  readonly ratePerSecond?: number;
  /** The name of the list in the Java process (tally) that records the successfully sent messages. */
  readonly tally?: string;
}

export interface Generated {
  readonly stored: number;
  readonly failed: number;
  /** The first error that a consumer has reported; empty if there is none. */
  readonly error: string;
  readonly ms: number;
}

export interface ConsumerSettings {
  /** How values are decoded. `auto` uses the schema version of each message, and returns `fields`. Default `bytes`. */
  readonly schema?: ValueSchema | 'auto';
  readonly encryption?: { readonly name: string; readonly privateKeyFile: string };
}

export interface ReadSettings {
  /** The consumer stops after this number of messages. */
  readonly count?: number;
  /**
   * The consumer stops if no message has arrived for this time, in milliseconds; default 5,000, or 60,000 with `count`. A stream
   * consumer gets no messages for some seconds at the end of each sealed segment.
   */
  readonly quietMs?: number;
  /**
   * If set, the Java process collects the consumed messages in a list with this name (a tally), and returns them to the caller
   * only if the option `show` is set.
   */
  readonly tally?: string;
  readonly show?: boolean;
  /** Whether to acknowledge the messages; default true. */
  readonly acknowledge?: boolean;
  /** A queue consumer acknowledges in this transaction. */
  readonly transaction?: JavaTransaction;
}

export interface ReadMessage {
  readonly key?: string;
  /** The size, hash and hex dump of a message value. All are undefined for a null value, `hex` also above 256 bytes. */
  readonly bytes?: number;
  readonly hash?: string;
  readonly hex?: string;
  /** The fields of the value of a message. Only messages that were read with the schema `auto` have them. */
  readonly fields?: Readonly<Record<string, unknown>>;
  readonly properties: Readonly<Record<string, string>>;
  readonly producerName?: string;
  readonly sequenceId: number;
  readonly eventTimeMs?: number;
  readonly publishTimeMs: number;
  readonly replicatedFrom?: string;
  readonly redeliveries: number;
  readonly schemaVersion?: string;
  readonly segmentId: number;
  /** The position of a message: `ledger:entry`, or `ledger:entry:index` for a message in a batch. */
  readonly at: string;
}

export interface Read {
  readonly count: number;
  /** The number of messages that were delivered more than once. `count` and `messages` contain each of them only once. */
  readonly redelivered: number;
  readonly messages: readonly ReadMessage[];
}

/** The result of comparing two recorded message lists (tallies): their sizes, and a count for each kind of difference. */
export interface Comparison {
  readonly left: number;
  readonly right: number;
  /** The number of messages that are only in the left of the two compared lists. */
  readonly missing: number;
  readonly extra: number;
  readonly duplicatesLeft: number;
  readonly duplicatesRight: number;
  /** The number of keys for which the two compared lists have messages of the same origin cluster in a different order. */
  readonly orderBreaks: number;
  /** Sample messages for each kind of mismatch between two message lists: missing, extra and out of order. */
  readonly examples: Readonly<Record<'missing' | 'extra' | 'orderBreaks', readonly string[]>>;
}

export interface TallySummary {
  readonly count: number;
  /** The number of distinct messages. */
  readonly distinct: number;
  readonly keys: number;
  /** The number of messages by the cluster on which they were written. */
  readonly origins: Readonly<Record<string, number>>;
}

export interface RawEntry {
  readonly ledgerId: number;
  readonly entryId: number;
  readonly bytes: number;
  /** A hash of all bytes of the entry. */
  readonly hash: string;
  /** A hash of what replication must not change: everything except the checksum, `replicated_from` and the source position. */
  readonly content: string;
  readonly messages: number;
  readonly producerName: string;
  readonly sequenceId: number;
  readonly replicatedFrom?: string;
  /** The properties that are ignored when an entry is compared with its copy: the source position that replication adds. */
  readonly ignoredProperties: Readonly<Record<string, string>>;
  /** The bytes of the entry in hex. Present only if the entry was read with the option `show`. */
  readonly hex?: string;
}

type Call = Readonly<Record<string, unknown>>;

const IGNORED_PROPERTIES = [SOURCE_POSITION_PROPERTY, MOVED_POSITION_PROPERTY];

/**
 * Time limit for an answer of the Java process, in milliseconds. It is shorter than the time limit of a test, so that a failure
 * shows what the Java process waits for.
 */
const CALL_LIMIT_MS = 200_000;
const OPEN_ATTEMPTS = 3;

export class JavaClients {
  readonly #process: ChildProcessWithoutNullStreams;
  readonly #waiting = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>();
  readonly #log: string[] = [];
  #calls = 0;
  #names = 0;

  private constructor(process: ChildProcessWithoutNullStreams) {
    this.#process = process;
    createInterface(process.stdout).on('line', (line) => this.#answered(line));
    createInterface(process.stderr).on('line', (line) => {
      this.#note(line);
    });
    process.stdin.on('error', () => undefined);
    process.once('close', () => {
      const error = new Error(`the Java clients have ended; what they said last:\n${this.logTail()}`);
      for (const { reject } of this.#waiting.values()) reject(error);
      this.#waiting.clear();
    });
  }

  #note(line: string): void {
    this.#log.push(line);
    if (this.#log.length > 2_000) this.#log.shift();
  }

  /** Version 4 has only the commands of `ClassicClients`. */
  static async start(version: 4 | 5 = 5): Promise<JavaClients> {
    const { java, clientPath, options } = await (version === 4 ? javaTools4() : javaTools());
    const main = ['isthmus.pulsar.Main', ...(version === 4 ? ['classic'] : [])];
    const memory = ['-Xmx1g', CLIENT_STACK, '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'];
    return new JavaClients(spawn(java, [...memory, ...options, '-cp', clientPath, ...main]));
  }

  logTail(lines = 40): string {
    return this.#log.slice(-lines).join('\n');
  }

  /**
   * Creates the clients of a cluster. On a secure cluster, they need a role. The broker aborts a transaction that is open for
   * longer than `transactionTimeoutMs`.
   */
  async open(
    cluster: Cluster,
    { role, transactionTimeoutMs }: { readonly role?: string; readonly transactionTimeoutMs?: number } = {},
  ): Promise<JavaCluster> {
    const { name: client, secure } = cluster;
    const token = role === undefined ? undefined : secure?.token(role);
    // Connect without TLS, because stream consumers of 5.0.1 always use the plain address of the broker that controls the topic.
    const serviceUrl = secure?.plainServiceUrl ?? cluster.serviceUrl;
    await this.call('open', { client, serviceUrl, token, transactionTimeoutMs });
    return new JavaCluster(this, client);
  }

  /**
   * Compares two recorded message lists (tallies). With `asWhole`, also compares producer, sequence id and publish time; both
   * lists must then have been recorded by consumers, not by producers.
   */
  compare(left: string, right: string, { asWhole = false } = {}): Promise<Comparison> {
    return this.call('compare', { left, right, asWhole });
  }

  tally(tally: string): Promise<TallySummary> {
    return this.call('tally', { tally });
  }

  forget(tally: string): Promise<void> {
    return this.call('forget', { tally });
  }

  /** Ends the process, even while a call is running. */
  async stop(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const ended = once(this.#process, 'close');
    this.#process.stdin.end();
    await ended;
  }

  /** @internal */
  nextName(kind: string): string {
    this.#names++;
    return `${kind}-${this.#names}`;
  }

  /** @internal Rejects with the error of the Java process. */
  call<T>(what: string, args: Call): Promise<T> {
    this.#calls++;
    const id = this.#calls;
    return new Promise<T>((resolve, reject) => {
      if (!this.#process.stdin.writable) return reject(new Error('the Java clients have ended'));
      const limit = setTimeout(() => void this.#hangs(what, reject), CALL_LIMIT_MS).unref();
      this.#waiting.set(id, {
        resolve: (result) => {
          clearTimeout(limit);
          resolve(result as T);
        },
        reject: (error) => {
          clearTimeout(limit);
          reject(error);
        },
      });
      this.#process.stdin.write(`${JSON.stringify({ ...args, id, do: what })}\n`);
    });
  }

  /** Called if the Java process does not answer in time. Makes it print the stacks of its threads, and rejects the call. */
  async #hangs(what: string, reject: (error: Error) => void): Promise<void> {
    this.#process.kill('SIGQUIT');
    await sleep(1_000);
    reject(
      new Error(`Pulsar's Java client has not finished "${what}" in ${CALL_LIMIT_MS} ms:\n${this.#log.join('\n')}`),
    );
  }

  #answered(line: string): void {
    // Answers are JSON objects. Any other line is a part of the log, such as the stack of a thread.
    if (!line.startsWith('{')) return this.#note(line);
    const answer = JSON.parse(line) as { id: number; result?: unknown; error?: string; type?: string };
    const waiting = this.#waiting.get(answer.id);
    this.#waiting.delete(answer.id);
    if (answer.error === undefined) waiting?.resolve(answer.result);
    else waiting?.reject(new Error(`${answer.type}: ${answer.error}`));
  }
}

export class JavaCluster {
  constructor(
    private readonly clients: JavaClients,
    readonly name: string,
  ) {}

  /** Creates a producer. `topic` has the form `topic://tenant/namespace/name`. */
  async producer(topic: string, settings: ProducerSettings = {}): Promise<JavaProducer> {
    const producer = this.clients.nextName('producer');
    await this.#open('producer', { ...settings, client: this.name, producer, topic });
    return new JavaProducer(this.clients, producer);
  }

  /** A consumer that keeps the order of each key, even across splits and merges. */
  streamConsumer(topic: string, subscription: string, settings: ConsumerSettings = {}): Promise<JavaConsumer> {
    return this.#consumer('stream', topic, subscription, settings);
  }

  /** A consumer that reads all segments at the same time, so it keeps no order across splits and merges. */
  queueConsumer(topic: string, subscription: string, settings: ConsumerSettings = {}): Promise<JavaConsumer> {
    return this.#consumer('queue', topic, subscription, settings);
  }

  /** A consumer without a durable subscription, alone or in a group. */
  checkpointConsumer(topic: string, group = ''): Promise<JavaConsumer> {
    return this.#consumer('checkpoint', topic, group, {});
  }

  /** Tries again while the subscription is busy, as the manual demands: isthmus holds a standby subscription for a moment. */
  async #consumer(kind: string, topic: string, subscription: string, settings: ConsumerSettings) {
    for (let attemptsLeft = 20; ; attemptsLeft--) {
      const consumer = this.clients.nextName('consumer');
      try {
        await this.#open('consumer', { ...settings, client: this.name, consumer, kind, topic, subscription });
        return new JavaConsumer(this.clients, consumer);
      } catch (error) {
        if (attemptsLeft === 0 || !String(error).includes('ConsumerBusyException')) throw error;
        await sleep(250);
      }
    }
  }

  /**
   * On a busy machine, a broker can take the connection of a client for silent, and close it. The client for scalable topics does
   * not repeat a lookup that was under way then.
   */
  async #open(what: 'producer' | 'consumer', args: Call): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.clients.call(what, args);
      } catch (error) {
        if (attempt === OPEN_ATTEMPTS || !String(error).includes('Disconnected from server')) throw error;
      }
    }
  }

  /** Starts a transaction. It stays open until it is committed or aborted, or its time limit has passed. */
  async begin(): Promise<JavaTransaction> {
    const name = this.clients.nextName('transaction');
    await this.clients.call('begin', { client: this.name, transaction: name });
    return new JavaTransaction(this.clients, name);
  }

  /**
   * Reads the stored entries of a segment (`segment://...`) or a plain topic. By default, reading ends if no entry has arrived
   * for 2 s.
   */
  async raw(
    topic: string,
    options: { readonly count?: number; readonly quietMs?: number; readonly show?: boolean } = {},
  ): Promise<readonly RawEntry[]> {
    const call = { ...options, client: this.name, topic, ignoredProperties: IGNORED_PROPERTIES };
    const { entries } = await this.clients.call<{ entries: readonly RawEntry[] }>('raw', call);
    return entries;
  }

  /** Sends texts to a plain topic with the classic client. If `subscription` is given, creates it first. */
  classicSend(
    topic: string,
    options: { readonly count: number; readonly keys?: number; readonly subscription?: string },
  ): Promise<void> {
    return this.clients.call('classicSend', { ...options, client: this.name, topic });
  }

  /** Closes all clients at once. Open transactions stay open until their time limit. */
  close(): Promise<void> {
    return this.clients.call('close', { client: this.name });
  }
}

export class JavaProducer {
  constructor(
    private readonly clients: JavaClients,
    private readonly handle: string,
  ) {}

  /** Sends messages in order. Resolves with their positions when all are stored, even those in an open transaction. */
  async send(messages: readonly MessageSpec[]): Promise<readonly string[]> {
    const specs = messages.map((spec) => ({ ...spec, transaction: spec.transaction?.name }));
    const { at } = await this.clients.call<{ at: readonly string[] }>('send', {
      producer: this.handle,
      messages: specs,
    });
    return at;
  }

  /** Sends generated messages, and resolves when each was stored or has failed. Needs the schema `bytes`. */
  generate(settings: GenerateSettings): Promise<Generated> {
    return this.clients.call('generate', { ...settings, producer: this.handle });
  }

  flush(): Promise<void> {
    return this.clients.call('flush', { producer: this.handle });
  }

  close(): Promise<void> {
    return this.clients.call('closeProducer', { producer: this.handle });
  }
}

export class JavaConsumer {
  constructor(
    private readonly clients: JavaClients,
    private readonly handle: string,
  ) {}

  read(settings: ReadSettings = {}): Promise<Read> {
    const quietMs = settings.count === undefined ? 5_000 : 60_000;
    const call = { quietMs, ...settings, consumer: this.handle, ignoredProperties: IGNORED_PROPERTIES };
    return this.clients.call('read', { ...call, transaction: settings.transaction?.name });
  }

  close(): Promise<void> {
    return this.clients.call('closeConsumer', { consumer: this.handle });
  }
}

export class JavaTransaction {
  constructor(
    private readonly clients: JavaClients,
    readonly name: string,
  ) {}

  commit(): Promise<void> {
    return this.clients.call('commit', { transaction: this.name });
  }

  abort(): Promise<void> {
    return this.clients.call('abort', { transaction: this.name });
  }
}
