/** The whole adapter between a simulated broker and a destination with two segments, under a fake clock. */
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import type {
  KafkaForwardOptions,
  KafkaPartitionStatus,
  KafkaRecord,
  KafkaReport,
  KafkaTopicOptions,
} from 'isthmus/adapters/kafka';
import { admitSpans, type SourceWindow, type TopicDestination } from 'isthmus/forwarding';
import { onTestFinished, vi } from 'vitest';
import type { BatchCodecs } from '../../../src/forwarding/kafka/decide/batches.js';
import { settingsOf } from '../../../src/forwarding/kafka/decide/options.js';
import { hashOf } from '../../../src/forwarding/kafka/decide/positions.js';
import { topicOf } from '../../../src/forwarding/kafka/topic.js';
import type { Broker } from '../../../src/forwarding/kafka/wire/broker.js';
import { READ_COMMITTED } from '../../../src/forwarding/kafka/wire/fetch.js';
import type { KafkaCluster } from '../../../src/forwarding/kafka/wire/kafka-cluster.js';
import { Leaders } from '../../../src/forwarding/kafka/wire/leaders.js';
import { FakeLog } from './fake-log.js';
import { ID } from './sample.js';

export const MINUTE_MS = 60_000;
const LATEST = -1n;
const EARLIEST = -2n;
const CODECS: BatchCodecs = { crc32c: () => 0, decompress: (_, bytes) => bytes };

export const wait = (ms = 0) => new Promise<void>((resolve) => setTimeout(resolve, ms));
export const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

/** Vitest's fake clock does not reach `node:timers/promises`. */
function useFakeClock(): void {
  vi.useFakeTimers();
  const sleep = vi.spyOn(timers, 'setTimeout').mockImplementation(wait);
  syncBuiltinESMExports();
  onTestFinished(() => {
    sleep.mockRestore();
    syncBuiltinESMExports();
    vi.useRealTimers();
  });
}

export interface Copy {
  readonly reports: KafkaReport[];
  status: readonly KafkaPartitionStatus[];
  /** It is `running`, `resolved`, or the reason of the rejection. */
  outcome: unknown;
  close(): Promise<void>;
}

export class Stage {
  topicId = ID.topicId;
  logs: FakeLog[];
  /** Each request to Kafka waits for this function, and fails if it throws. */
  beforeRequest: () => unknown = () => undefined;
  /** The same for each call of the destination. */
  beforeWrite: (records: readonly KafkaRecord[], segmentId: number) => unknown = () => undefined;
  /** The setting `delete.retention.ms`. It throws for a user who may not read it. */
  deleteRetentionMs: () => number = () => 24 * 60 * MINUTE_MS;
  readonly records: KafkaRecord[] = [];
  readonly segments = [new Map<string, SourceWindow>(), new Map<string, SourceWindow>()];
  writesUnderWay = 0;

  readonly destination: TopicDestination<KafkaRecord> = {
    hashOf,
    positionOf: ({ position }) => position,
    layout: async () => ({ partitions: this.segments.length }),
    storeSpans: async (segmentId, offers, sources) => {
      this.writesUnderWay++;
      try {
        const offered = offers.flatMap(({ records }) => records);
        await this.beforeWrite(offered, segmentId);
        const before = sources.flatMap((source) => this.segments[segmentId]?.get(source) ?? []);
        const { windows, answers, batches } = admitSpans(offers, before, { ...this.destination, nowMs: 0 });
        for (const window of windows) this.segments[segmentId]?.set(window.source, window);
        for (const { records } of batches) this.records.push(...records);
        return answers;
      } finally {
        this.writesUnderWay--;
      }
    },
  };

  constructor(partitions = 1) {
    useFakeClock();
    this.logs = Array.from({ length: partitions }, () => new FakeLog());
  }

  log(partition = 0): FakeLog {
    const log = this.logs[partition];
    if (log === undefined) throw new Error('the topic does not exist');
    return log;
  }

  open(options: Partial<KafkaTopicOptions> = {}) {
    const reports: KafkaReport[] = [];
    const client = { bootstrapBrokers: ['one'] };
    const onError = (report: KafkaReport) => reports.push(report);
    const describe = () => this.#request(() => this.#layout());
    const leaders = new Leaders(this.#layout(), describe, (_, topicId) => this.#broker(topicId));
    const cluster = {
      isAbsent: async (topicId: string) => topicId !== this.topicId,
      deleteRetentionMs: (_topic: string) => this.#request(this.deleteRetentionMs),
    } as KafkaCluster;
    const settings = settingsOf({ topic: 'orders', client, onError, ...options }, Date.now());
    const topic = topicOf(CODECS, settings, { cluster, leaders, coordinator: undefined, close: wait });
    onTestFinished(() => void topic.close());
    return { topic, reports };
  }

  copy(options: KafkaForwardOptions = {}, { topic, reports } = this.open()): Copy {
    const copy: Copy = { reports, status: [], outcome: 'running', close: topic.close };
    const onStatus = (status: Copy['status']): void => {
      copy.status = status;
      options.onStatus?.(status);
    };
    const settle = (outcome: unknown): void => {
      copy.outcome = outcome;
    };
    topic.forwardTo(this.destination, { ...options, onStatus }).then(() => settle('resolved'), settle);
    return copy;
  }

  /** Delays the calls of the destination that `isBlocked` chooses, until the returned function is called. */
  blockWrites(isBlocked: Stage['beforeWrite'] = (records) => records.length > 0): () => void {
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    this.beforeWrite = (records, segmentId) => isBlocked(records, segmentId) && released;
    return release;
  }

  #layout() {
    this.log();
    const leaders = this.logs.map(({ epoch }) => ({ address: { host: 'one', port: 1 }, epoch }));
    return { clusterId: 'east', topicId: this.topicId, leaders };
  }

  async #request<Response>(respond: () => Response): Promise<Response> {
    await wait(5);
    await this.beforeRequest();
    return respond();
  }

  #broker(topicId: string): Broker {
    const ask = <Response>(partition: number, epoch: number, respond: (log: FakeLog) => Response) =>
      this.#request(() => {
        if (epoch !== this.log(partition).epoch) throw new Error('the leader has another epoch');
        return respond(this.log(partition));
      });
    const broker: Pick<Broker, 'offsetAt' | 'endOfEpoch' | 'fetch'> = {
      offsetAt: ({ partitionIndex, currentLeaderEpoch }, time, isolation) =>
        ask(partitionIndex, currentLeaderEpoch, (log) => {
          if (time === EARLIEST) return BigInt(log.start);
          if (time !== LATEST) return BigInt(log.offsetAt(Number(time)));
          return BigInt(isolation === READ_COMMITTED ? log.stableOffset : log.end);
        }),
      endOfEpoch: ({ partitionIndex, currentLeaderEpoch }, epoch) =>
        ask(partitionIndex, currentLeaderEpoch, (log) => BigInt(log.endOfEpoch(epoch))),
      fetch: async (request) => {
        const response = await ask(request.partition, request.currentLeaderEpoch, (log) => log.fetch(request));
        if (topicId !== this.topicId) throw new Error('the topic does not exist');
        if (response === undefined) await wait(500);
        return response;
      },
    };
    return broker as Broker;
  }
}

export function fail(message: string): never {
  throw new Error(message);
}
