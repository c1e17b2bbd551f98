import type { SourcePosition } from 'isthmus';
import type { MemoryRemoteOptions, MemoryTopic } from 'isthmus/adapters/memory';
import { type RemoteTopicSetup, testRemoteTopic } from 'isthmus/testing';
import type { SegmentIdentity } from '../../src/modules/dedup-keys/index.js';
import type { RemoteProducer, RemoteTopic, Send, SendResult } from '../../src/supervisor/ports/index.js';
import { newTopic, remoteSetup } from './memory-suites.js';
import { verdictOf } from './verdict.js';

export interface Surroundings {
  readonly topic: MemoryTopic;
  readonly setup: RemoteTopicSetup;
  /** The pin position of each remote segment, shared by all processes in the test. */
  readonly pinned: Map<number, SourcePosition>;
}

/** A deliberate fault: a function that replaces some methods of a remote. Called once for each process. */
export type Defect = (remote: RemoteTopic, surroundings: Surroundings) => Partial<RemoteTopic>;

/** Runs the acceptance suite on a remote with a deliberate fault. Returns the first broken rule, or `accepted`. */
export function verdictOn(
  options: MemoryRemoteOptions,
  defect: Defect,
  breakSetup: (setup: RemoteTopicSetup, topic: MemoryTopic) => Partial<RemoteTopicSetup> = () => ({}),
): Promise<string> {
  return verdictOf((test) => {
    testRemoteTopic(() => {
      const topic = newTopic();
      const setup = remoteSetup(options, topic);
      const pinned = new Map<number, SourcePosition>();
      const open = () => {
        const remote = topic.remote('s', options);
        return { ...remote, ...defect(remote, { topic, setup, pinned }) };
      };
      return { ...setup, remote: open(), another: open, ...breakSetup(setup, topic) };
    }, test);
  });
}

/** Replaces `send` in all producers of a remote. The replacement reports results through the callback `tell`. */
export const inSending =
  (
    send: (
      producer: RemoteProducer,
      sent: Send,
      around: { readonly tell: (result: SendResult) => void; readonly segmentId: number } & Surroundings,
    ) => void,
  ): Defect =>
  ({ open }, surroundings) => ({
    open: async (sourceSegmentId, segmentId, tell) => {
      const opened = await open(sourceSegmentId, segmentId, tell);
      if (opened.type !== 'opened') return opened;
      const { producer } = opened;
      const around = { tell, segmentId, ...surroundings };
      return { ...opened, producer: { ...methodsOf(producer), send: (sent) => send(producer, sent, around) } };
    },
  });

/** Replaces methods of all producers of a remote. */
export const inProducers =
  (change: (producer: RemoteProducer, surroundings: Surroundings) => Partial<RemoteProducer>): Defect =>
  ({ open }, surroundings) => ({
    open: async (sourceSegmentId, segmentId, tell) => {
      const opened = await open(sourceSegmentId, segmentId, tell);
      if (opened.type !== 'opened') return opened;
      const producer = { ...methodsOf(opened.producer), ...change(opened.producer, surroundings) };
      return { ...opened, producer };
    },
  });

/** Changes the results of sends to a remote. If `change` returns undefined, the result is lost. */
export const inResults =
  (change: (result: SendResult, count: number) => SendResult | undefined): Defect =>
  ({ open }) => ({
    open: (sourceSegmentId, segmentId, tell) => {
      let count = 0;
      return open(sourceSegmentId, segmentId, (result) => {
        const changed = change(result, count++);
        if (changed !== undefined) tell(changed);
      });
    },
  });

function methodsOf(producer: RemoteProducer): RemoteProducer {
  return {
    send: (sent) => producer.send(sent),
    barrier: () => producer.barrier(),
    close: () => producer.close(),
  };
}

export function renamed({ segmentId, createdAtMs }: SegmentIdentity, by: number): SegmentIdentity {
  return { segmentId: segmentId + by, createdAtMs };
}
