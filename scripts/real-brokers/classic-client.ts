/** Runs applications on classic topics with the Java client of Pulsar 4.0. Their messages are numbered. */
import type { Cluster } from './brokers.js';
import { type Compression, JavaClients } from './java-client.js';

interface Access {
  /** On a secure cluster, the role of the application. */
  readonly role?: string;
  /** The time limit of a request or a send; default 30,000. */
  readonly timeoutMs?: number;
}

export interface ClassicProducerSettings extends Access {
  /** The number of the first message; default 0. */
  readonly first?: number;
  /** Default: until `end` is called. */
  readonly count?: number;
  /** Default 60. The key of a message depends only on its number. */
  readonly keys?: number;
  readonly keyPrefix?: string;
  readonly ratePerSecond?: number;
  /** The least size of a value; default 20. */
  readonly paddingBytes?: number;
  /** If true, the messages have the schema of strings. */
  readonly hasSchema?: boolean;
  readonly hash?: 'JavaStringHash' | 'Murmur3_32Hash';
  /** Default `mixed`, as in Pulsar: a batch has messages of several keys. */
  readonly batching?: 'mixed' | 'byKey' | 'none';
  readonly batchMessages?: number;
  readonly batchDelayMs?: number;
  readonly compression?: Compression;
}

export interface Produced {
  /** The number after that of the last message that was sent. */
  readonly next: number;
  /** The messages that the broker has confirmed. It may have stored others too. */
  readonly stored: readonly number[];
  /** The times of the first and the last confirmation. */
  readonly firstAtMs: number;
  readonly lastAtMs: number;
}

export type SubscriptionType = 'Exclusive' | 'Failover' | 'Shared' | 'Key_Shared';

export interface ClassicConsumerSettings extends Access {
  readonly subscription: string;
  readonly type: SubscriptionType;
  /** Default 1. */
  readonly consumers?: number;
  /** The consumers stop after this number of messages, after this time without one, or when `end` is called. */
  readonly count?: number;
  readonly quietMs?: number;
  /** Until this number of messages has come, the consumers wait for a minute instead of `quietMs`. */
  readonly atLeast?: number;
  /** Default true. */
  readonly acknowledge?: boolean;
  /** Messages whose number is a multiple of this stay unacknowledged, and are not returned. */
  readonly leavesEach?: number;
}

export interface Received {
  readonly number: number;
  readonly key: string;
  /** -1 if the topic is not partitioned. */
  readonly partition: number;
  readonly consumer: number;
}

export type Running<T> = Promise<T> & { end(): Promise<T> };

export function keyOf(number: number, keys = 60, keyPrefix = 'key-'): string {
  return `${keyPrefix}${(number * 7_919) % keys}`;
}

export class ClassicClients {
  private constructor(private readonly java: JavaClients) {}

  static async start(): Promise<ClassicClients> {
    return new ClassicClients(await JavaClients.start(4));
  }

  /** `topic` is `tenant/namespace/name`. */
  produce(cluster: Cluster, topic: string, settings: ClassicProducerSettings = {}): Running<Produced> {
    return this.run('produce', cluster, topic, settings);
  }

  consume(cluster: Cluster, topic: string, settings: ClassicConsumerSettings): Running<readonly Received[]> {
    return this.run('consume', cluster, topic, settings);
  }

  stop(): Promise<void> {
    return this.java.stop();
  }

  private run<T>(what: string, { serviceUrl, secure }: Cluster, topic: string, settings: Access): Running<T> {
    const name = this.java.nextName(what);
    const token = settings.role === undefined ? undefined : secure?.token(settings.role);
    const place = { serviceUrl: secure?.plainServiceUrl ?? serviceUrl, topic: `persistent://${topic}` };
    const result = this.java.call<T>(what, { ...settings, ...place, name, token });
    return Object.assign(result, { end: () => this.java.call('end', { name }).then(() => result) });
  }
}
