/**
 * A broker on any storage. You implement `BrokerStorage`, which has three methods and an optional wake-up. `openBroker` builds
 * topics on it, with producers, consumers and the ports for replication.
 *
 * @packageDocumentation
 */
export { type Broker, type BrokerOptions, openBroker } from './broker.js';
export type { Consumer, ConsumerOptions, Delivery } from './consumer.js';
export type { Lease } from './lease.js';
export type { Producer, ProducerOptions, SendOptions } from './producer.js';
export type { BrokerTopic } from './topic.js';
