/** An application that uses the classic topics of one namespace through one of Pulsar's clients. */
import { randomUUID } from 'node:crypto';
import type { Cluster } from '../../../../scripts/real-brokers/brokers.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import type { Program } from './program.js';

/** The address of an application. It is all that a move may change. */
export interface Place {
  readonly cluster: Cluster;
  readonly namespace: string;
  /** The names that topics have here, by the names that the application uses. */
  readonly names?: Readonly<Record<string, string>>;
  /** On a secure cluster, the role of the application. */
  readonly role?: string;
}

/** Text, a record of an Avro schema, or a tombstone. */
export type Value = string | Readonly<Record<string, unknown>> | null;

export interface Sent {
  readonly value: Value;
  /** Repeats the text up to this length. A long value is seen as `text|length|hash`. */
  readonly bytes?: number;
  readonly key?: string;
  readonly properties?: Readonly<Record<string, string>>;
  readonly eventTimeMs?: number;
  readonly sequenceId?: number;
  readonly delayMs?: number;
}

export interface Seen {
  readonly topic: string;
  readonly key: string | null;
  readonly value: Value;
  readonly properties: Readonly<Record<string, string>>;
  readonly eventTimeMs: number;
  readonly schemaVersion: number | null;
  /** These two are not enumerable, so comparisons leave them out. The partition is -1 if the topic has none. */
  readonly publishedAtMs: number;
  readonly partition: number;
}

interface Common {
  /** `string`, or the definition of an Avro record. Default: no schema. */
  readonly schema?: 'string' | object;
  /** The time limit of a request or a send; default 30,000. */
  readonly timeoutMs?: number;
}

export interface Producing extends Common {
  readonly name?: string;
  readonly access?: 'Shared' | 'Exclusive' | 'ExclusiveWithFencing' | 'WaitForExclusive';
  /** Default: no batches. */
  readonly batchMessages?: number;
  /** Enables chunks. The Python client ignores the size, and uses the limit of the broker. */
  readonly chunkBytes?: number;
  /** Java only. The first use of a name opens its transaction. */
  readonly transaction?: string;
}

export interface Reading extends Common {
  /** Until this number of messages has come, the application waits `patienceMs` for each one; default 20,000. */
  readonly atLeast?: number;
  readonly patienceMs?: number;
  /** The application stops after this number of messages, or after `quietMs` without one; default 1,000. */
  readonly atMost?: number;
  readonly quietMs?: number;
  readonly seekToMs?: number;
  readonly isCompacted?: boolean;
}

/** The lists name a message by its text, or by the field `id` of its record. */
export interface Consuming extends Reading {
  /** Default `Shared` with retries or dead letters, otherwise `Exclusive`. */
  readonly type?: 'Exclusive' | 'Failover' | 'Shared' | 'Key_Shared';
  /** Where a new subscription begins; default `Earliest`. */
  readonly from?: 'Earliest' | 'Latest';
  /** Default: all. */
  readonly acknowledges?: readonly string[];
  /** Gets a negative acknowledgement. After `maxRedeliveries`, the message goes to the dead-letter topic. */
  readonly rejects?: readonly string[];
  readonly maxRedeliveries?: number;
  /** Java only. Enables the retry topic, also if it is empty, and puts these messages off by `retryDelayMs`; default 1,000. */
  readonly retries?: readonly string[];
  readonly retryDelayMs?: number;
  /** Java only. The properties of the subscription. */
  readonly properties?: Readonly<Record<string, string>>;
  /** Java only. Acknowledges in this transaction. */
  readonly transaction?: string;
}

/** A consumer that keeps running, with the client's defaults. It acknowledges each message as it comes. */
export interface Listening {
  readonly type: NonNullable<Consuming['type']>;
  /** If true, Pulsar carries the position of the subscription to the other clusters. */
  readonly isReplicated?: boolean;
  readonly isCumulative?: boolean;
  /** The texts of the messages that it never acknowledges. */
  readonly leavesOpen?: readonly string[];
}

export interface Heard {
  readonly text: string;
  readonly atMs: number;
}

export interface Producer {
  /** As the broker has told it when the producer connected. */
  readonly lastSequenceId: number;
  /** Resolves when all messages are stored. */
  send(messages: readonly Sent[]): Promise<void>;
  close(): Promise<void>;
}

/** Properties with the position of a message: those of retries and dead letters, and those that name the source of a copy. */
const POSITIONS = /^(ORIGIN_MESSAGE_ID|__MSG_PROP_REPL_)/;

const WAITS = { atLeast: 0, patienceMs: 20_000, quietMs: 1_000 };

/** A call that fails rejects with an error that has the name of the client's exception. */
export class Application {
  constructor(
    private readonly program: () => Promise<Program>,
    readonly place: Place,
    /** Keeps the transactions of two runs apart. */
    private readonly run: string,
  ) {}

  /** Returns `tenant/namespace/name`. */
  nameOf(topic: string): string {
    return `${this.place.namespace}/${this.place.names?.[topic] ?? topic}`;
  }

  /** Calls the admin REST API of a topic, such as `admin('PUT', 'orders', 'compaction')`. */
  admin(method: string, topic: string, path = '', body?: unknown): Promise<unknown> {
    const { cluster, namespace, names } = this.place;
    const name = encodeURIComponent(names?.[topic] ?? topic);
    return rest(cluster, method, `persistent/${namespace}/${name}${path && '/'}${path}`, body);
  }

  /** Creates a topic, with subscriptions at its start. */
  async create(topic: string, partitions = 0, subscriptions: readonly string[] = []): Promise<void> {
    await (partitions > 0 ? this.admin('PUT', topic, 'partitions', partitions) : this.admin('PUT', topic));
    for (const name of subscriptions) await this.consume(topic, name, { atMost: 0 });
  }

  async producer(topic: string, settings: Producing = {}): Promise<Producer> {
    const own = { ...settings, producer: randomUUID() };
    return {
      lastSequenceId: await this.call('open', topic, own),
      send: async (messages) => void (await this.call('send', topic, { ...own, messages })),
      close: () => this.call('close', topic, own),
    };
  }

  async send(topic: string, messages: readonly Sent[], settings: Producing = {}): Promise<void> {
    const producer = await this.producer(topic, settings);
    await producer.send(messages).finally(producer.close);
  }

  /** Returns the messages in the order of `byKey`. */
  async consume(topic: string, subscription: string, settings: Consuming = {}): Promise<Seen[]> {
    const type = settings.retries || settings.maxRedeliveries !== undefined ? 'Shared' : 'Exclusive';
    return this.byKey(await this.call('consume', topic, { ...WAITS, type, ...settings, subscription }));
  }

  /** Returns the function that closes the consumer, also if its cluster is gone, and returns its messages. */
  async listen(topic: string, subscription: string, settings: Listening): Promise<() => Promise<readonly Heard[]>> {
    const own = { ...settings, subscription, listener: randomUUID() };
    await this.call('listen', topic, own);
    return () => this.call('leave', topic, own);
  }

  /** Reads a topic from its start or from `seekToMs`, without a subscription. Returns the messages in the order of `byKey`. */
  async replay(topic: string, settings: Reading = {}): Promise<Seen[]> {
    return this.byKey(await this.call('replay', topic, { ...WAITS, ...settings }));
  }

  /** Opens a table view, and returns its contents. */
  table(topic: string, settings: Common = {}): Promise<Record<string, Value>> {
    return this.call('table', topic, settings);
  }

  /** Ends a transaction on the cluster where it was opened. */
  end(transaction: string, how: 'commit' | 'abort'): Promise<void> {
    return this.call(how, '', { transaction });
  }

  private async call<T>(command: string, topic: string, settings: object): Promise<T> {
    const { cluster, role } = this.place;
    return (await this.program()).call(command, {
      ...settings,
      ...('transaction' in settings ? { transaction: `${this.run} ${settings.transaction}` } : {}),
      serviceUrl: cluster.secure?.plainServiceUrl ?? cluster.serviceUrl,
      token: role === undefined ? undefined : cluster.secure?.token(role),
      topic: `persistent://${this.nameOf(topic)}`,
    });
  }

  /**
   * Removes what differs between two runs of a correct application: addresses, and the order that Pulsar does not promise. The
   * messages of one key keep the order of their arrival. Those without a key are sorted by value.
   */
  private byKey(messages: readonly Seen[]): Seen[] {
    const rank = ({ topic, key, value }: Seen) => JSON.stringify([topic, key, key === null ? value : 0]);
    return messages
      .map(({ publishedAtMs, topic, properties, ...same }) => {
        const partition = Number(/-partition-(\d+)$/.exec(topic)?.[1] ?? -1);
        const kept = Object.entries(properties).flatMap(([name, value]) =>
          POSITIONS.test(name) ? [] : [[name, name === 'REAL_TOPIC' ? this.ownName(value) : value]],
        );
        const seen = { ...same, topic: this.ownName(topic), properties: Object.fromEntries(kept) };
        return Object.defineProperties(seen, {
          publishedAtMs: { value: publishedAtMs },
          partition: { value: partition },
        }) as Seen;
      })
      .sort((a, b) => rank(a).localeCompare(rank(b), 'en', { numeric: true }));
  }

  /** Returns the name that the application uses for a topic or partition, also for the retry topic of a renamed one. */
  private ownName(topic: string): string {
    const { namespace, names = {} } = this.place;
    const name = topic.replace(`persistent://${namespace}/`, '').replace(/-partition-\d+$/, '');
    const [own = '', here = ''] = Object.entries(names).find(([, here]) => `${name}-`.startsWith(`${here}-`)) ?? [];
    return own + name.slice(here.length);
  }
}
