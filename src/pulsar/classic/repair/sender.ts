/** The producer of a repair on one partition. While it is open, no other repair can send there. */
import { entryKey, repairedCopy, type SourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import { RETRY, retry } from '../../../platform/index.js';
import type { OpenResult, RemoteProducer, SendResult } from '../../../supervisor/ports/index.js';
import type { ReaderOptions } from '../../../supervisor/runtime/audit/index.js';
import type { Original } from '../decide/index.js';
import type { ClassicRepairPorts } from '../ports/index.js';

export class RepairSender {
  private constructor(
    private readonly producer: RemoteProducer,
    private readonly waiting: ((result: SendResult) => void)[],
    /** All that earlier repairs have stored is before this marker, also what a killed one had in flight. */
    readonly barrier: SourcePosition,
  ) {}

  /** Waits a while for another repair to end. */
  static async open(
    ports: ClassicRepairPorts,
    partition: Segment,
    { clock, signal }: ReaderOptions,
  ): Promise<RepairSender> {
    const waiting: RepairSender['waiting'] = [];
    const open = () => ports.open(partition, (result) => waiting.shift()?.(result));
    const isFailure = ({ type }: OpenResult) => type === 'fenced' || type === 'unavailable';
    const opened = await retry(open, RETRY.command, { clock, signal, isFailure });
    if (opened.type === 'fenced')
      throw new Error(`another repair or an exclusive producer is connected: ${opened.reason}`);
    if (opened.type !== 'opened') throw new Error(`the destination admits no producer: ${opened.reason}`);
    const { producer } = opened;
    try {
      const barrier = await producer.barrier?.();
      if (barrier === undefined) throw new Error('the producer stores no barrier');
      return new RepairSender(producer, waiting, barrier);
    } catch (error) {
      await producer.close();
      throw error;
    }
  }

  /** Sends an entry, or the chunks of a message. Resolves with the first failure, or with undefined when all are stored. */
  async send(
    originals: readonly Original[],
    replicatedFrom: string,
    schemaVersion: Uint8Array | undefined,
  ): Promise<SendResult | undefined> {
    const stamp = { replicatedFrom, schemaVersion, attempt: entryKey(this.barrier) };
    const results = originals.map(({ entry, position }) => {
      const buffers = repairedCopy(entry, { ...stamp, sourcePosition: position });
      const result = new Promise<SendResult>((resolve) => this.waiting.push(resolve));
      this.producer.send({ position, previous: undefined, lowestHash: undefined, buffers });
      return result;
    });
    return (await Promise.all(results)).find(({ type }) => type !== 'stored');
  }

  close(): Promise<void> {
    return this.producer.close();
  }
}
