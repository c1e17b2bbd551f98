/** A destination with two partitions that keeps only windows, and a reporter that keeps its reports. */
import type { KafkaRecord, KafkaReport } from 'isthmus/adapters/kafka';
import { admitSpans, type SourceWindow, type TopicDestination } from 'isthmus/forwarding';
import { hashOf } from '../../../src/forwarding/kafka/decide/positions.js';
import { Reporter } from '../../../src/forwarding/kafka/reporter.js';
import { windowsOf } from '../../../src/forwarding/kafka/windows.js';

export function newStore() {
  const segments = [new Map<string, SourceWindow>(), new Map<string, SourceWindow>()] as const;
  const format = { hashOf, positionOf: ({ position }: KafkaRecord) => position };
  const destination: TopicDestination<KafkaRecord> = {
    ...format,
    layout: async () => ({ partitions: segments.length }),
    async storeSpans(segmentId, offers, sources) {
      const before = sources.flatMap((source) => segments[segmentId]?.get(source) ?? []);
      const { windows, answers } = admitSpans(offers, before, { ...format, nowMs: 0 });
      for (const window of windows) segments[segmentId]?.set(window.source, window);
      return answers;
    },
  };
  return { segments, destination, windows: windowsOf(destination, new AbortController().signal) };
}

export function newReporter() {
  const reports: KafkaReport[] = [];
  return { reports, reporter: new Reporter('orders', (report) => reports.push(report), new AbortController()) };
}
