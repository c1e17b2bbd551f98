/** Deliberate bugs in the Kafka adapter, each with the test that then fails. */
import type { TestedMutant } from './mutants.js';

export const KAFKA_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'kafka: one group id serves all topics',
    file: 'adapters/kafka/decide/options.ts',
    from: 'group === undefined ? undefined :',
    to: 'topic ? group :',
    test: 'adapters/kafka/options.test.ts',
    title: 'group of its own',
  },
  {
    what: 'kafka: an offset as the start has epoch 0',
    file: 'adapters/kafka/decide/start.ts',
    from: 'positionAt(lowest, offset - 1n)',
    to: 'positionAt(0, offset - 1n)',
    test: 'adapters/kafka/reading.test.ts',
    title: 'after an election',
  },
  {
    what: 'kafka: a request waits for a hung first broker',
    file: 'adapters/kafka/wire/first-response.ts',
    from: 'cancel = systemTimer(PATIENCE_MS, startNext);',
    to: '',
    test: 'adapters/kafka/requests.test.ts',
    title: 'passes a hung',
  },
  {
    what: 'kafka: a read takes the response for another offset',
    file: 'adapters/kafka/wire/poller.ts',
    from: ' || !isSamePlace(read.request, requests.get(response.partition))',
    to: '',
    test: 'adapters/kafka/requests.test.ts',
    title: 'another offset',
  },
  {
    what: 'kafka: an aborted transaction hides the next one of its producer',
    file: 'adapters/kafka/decide/committed.ts',
    from: 'abortingProducers.delete(batch.producerId)',
    to: 'void 0',
    test: 'adapters/kafka/reading.test.ts',
    title: 'from each offset on',
  },
  {
    what: 'kafka: a report has a position for an offset',
    file: 'adapters/kafka/decide/reports.ts',
    from: ': offsetOf(upTo)',
    to: ': upTo',
    test: 'adapters/kafka/reports.test.ts',
    title: 'and no position',
  },
  {
    what: 'kafka: a topic that was recreated during an outage is not reported',
    file: 'adapters/kafka/decide/orphans.ts',
    from: 'ids.has(topicId) ? [] : [...ids]',
    to: '[]',
    test: 'adapters/kafka/reports.test.ts',
    title: 'are orphans',
  },
  {
    what: "kafka: zstd batches go to Node's decoder",
    file: 'adapters/kafka/wire/client.ts',
    from: 'codec === ZSTD.codec ? tryZstd(bytes) : undefined',
    to: 'undefined',
    test: 'adapters/kafka/codecs.test.ts',
    title: 'does not reach',
  },
];
