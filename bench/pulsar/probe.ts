/** Sends small messages to a topic of the source, and measures when each arrives on the far cluster. */
import { writeEntry } from 'isthmus';
import { FIRST_POSITION } from '../../src/modules/entry/index.js';
import type { Consumer, Producer } from '../../src/pulsar/adapter/protocol/index.js';
import type { Testbed } from './testbed.js';

const PAYLOAD = new Uint8Array(200);
const PERMITS = 1_000_000;

export class Probe {
  private readonly sentAtMs: number[] = [];
  private readonly arrivedAtMs: number[] = [];
  private producer: Producer | undefined;
  private reader: Consumer | undefined;
  private failure: object | undefined;

  /** A probe that is not read only makes traffic. */
  static async open({ source, far }: Testbed, topic: string, isRead: boolean): Promise<Probe> {
    const probe = new Probe();
    const onClosed = (failure: object) => {
      probe.failure = failure;
    };
    const opened = await source.client.openProducer(
      { topic },
      { onReceipt: () => undefined, onSendError: onClosed, onClosed },
    );
    if (opened.type !== 'opened') throw new Error(`no producer on ${topic}: ${JSON.stringify(opened)}`);
    probe.producer = opened.producer;
    if (!isRead) return probe;
    const read = await far.client.subscribe(
      { topic, subscription: 'probe', durable: false, from: FIRST_POSITION },
      { onEntry: () => void probe.arrivedAtMs.push(performance.now()), onClosed },
    );
    if (read.type !== 'subscribed') throw new Error(`no reader on ${topic}: ${JSON.stringify(read)}`);
    probe.reader = read.consumer;
    probe.reader.flow(PERMITS);
    return probe;
  }

  send(): void {
    const sequenceId = BigInt(this.sentAtMs.push(performance.now()));
    const outer = { producerName: 'probe', publishTimeMs: Date.now() };
    this.producer?.send(sequenceId, 1, writeEntry([{ partitionKey: 'k', payload: PAYLOAD, sequenceId }], outer));
  }

  /** The delays of the messages since a time. A message that has not arrived counts with the time that it has waited. */
  delaysMs(sinceMs: number): readonly number[] {
    if (this.failure !== undefined) throw new Error('a probe has failed', { cause: this.failure });
    if (this.reader === undefined) return [];
    const nowMs = performance.now();
    return this.sentAtMs.flatMap((atMs, i) => (atMs < sinceMs ? [] : (this.arrivedAtMs[i] ?? nowMs) - atMs));
  }

  async close(): Promise<void> {
    await Promise.all([this.producer?.close(), this.reader?.close()]);
  }
}

/** Lets each probe send `rate` messages a second while `work` runs. The probes take turns, so the messages are spread evenly. */
export async function whileSending<T>(probes: readonly Probe[], rate: number, work: () => Promise<T>): Promise<T> {
  const startMs = performance.now();
  const gapMs = 1_000 / (rate * probes.length);
  let sent = 0;
  const timer = setInterval(() => {
    for (; sent * gapMs < performance.now() - startMs; sent++) probes[sent % probes.length]?.send();
  }, gapMs);
  return work().finally(() => clearInterval(timer));
}
