/**
 * A Kafka topic as the source of `forwardTopic`. Needs the package `@platformatic/kafka`, and Kafka 3.1.
 *
 * @packageDocumentation
 */
export { openKafkaTopic } from './topic.js';
export type {
  KafkaClientOptions,
  KafkaForwardOptions,
  KafkaHeader,
  KafkaPartitionStatus,
  KafkaRecord,
  KafkaReport,
  KafkaSaslOptions,
  KafkaStart,
  KafkaTopic,
  KafkaTopicOptions,
} from './types.js';
