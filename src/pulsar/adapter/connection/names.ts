/** The names of a cluster: the configured one, and the one that its brokers use. */
import { show } from '../../../modules/errors.js';
import { type PulsarClient, reasonOf } from '../protocol/index.js';

/** The name that a broker makes for a producer: the cluster, the number of the broker, and a counter. */
const PRODUCER_NAME = /^(.+)-\d+-\d+$/;

/**
 * Returns the name that the brokers have for their cluster. Only a super-user may read their configuration, so this opens a
 * producer on `topic` and lets the broker name it. Nothing is written.
 */
export async function askBrokerName(client: PulsarClient, topic: string): Promise<string> {
  const ignore = () => undefined;
  const events = { onReceipt: ignore, onSendError: ignore, onClosed: ignore };
  const result = await client.openProducer({ topic, connection: 'control' }, events);
  if (result.type !== 'opened') throw new Error(`the name of the cluster cannot be read: ${reasonOf(result)}`);
  const { name } = result.producer;
  void result.producer.close();
  const cluster = PRODUCER_NAME.exec(name)?.[1];
  if (cluster === undefined)
    throw new Error(`the producer name ${show(name)} does not contain the name of the cluster`);
  return cluster;
}

interface Named {
  readonly name: string;
  brokerName(): Promise<string>;
}

/** Returns the names with which a producer on `source` can list `destination` in `replicationClusters`. */
export async function namesOf(destination: Named, source: Named): Promise<readonly string[]> {
  const [theirs, own] = await Promise.all([destination.brokerName(), source.brokerName()]);
  // A producer that lists its own cluster does not mean another one that has this name in the configuration.
  return destination.name === theirs || destination.name === own ? [theirs] : [theirs, destination.name];
}
