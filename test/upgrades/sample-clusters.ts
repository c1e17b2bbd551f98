/** Two clusters of the simulated Pulsar, on which a release writes samples, and today's code continues with them. */
import type { createSupervisor, Supervisor, SupervisorSettings } from 'isthmus';
import type { pulsarCluster } from 'isthmus/adapters/pulsar';
import { CODECS } from '../world/actors/product.js';
import type { Broker } from '../world/broker/broker.js';
import type { Disk } from '../world/broker/disk.js';
import { readEntry, writeEntry } from '../world/broker/entries.js';
import type { Topic } from '../world/broker/topic.js';
import { addressesOf } from '../world/on-model.js';

export const TOPIC = 'geo/shop/orders';
export const CLASSIC = `persistent://${TOPIC}`;
export const CLUSTERS = { east: {}, west: {} };
export const SCALABLE_SETTINGS: SupervisorSettings = {
  topics: { [TOPIC]: { directions: [['east', 'west']], convergeLayouts: false } },
};

export interface Sample {
  readonly atMs: number;
  readonly disks: Record<keyof typeof CLUSTERS, Disk>;
  readonly backups?: Sample['disks'];
}

interface Sdk {
  readonly createSupervisor: typeof createSupervisor;
  readonly pulsarCluster: typeof pulsarCluster;
}

export const wait = (seconds: number) => new Promise((resolve) => setTimeout(resolve, seconds * 1_000));

export function start(sdk: Sdk, process: string, settings: SupervisorSettings): Supervisor {
  const clusters = Object.keys(CLUSTERS).map((name) => {
    const { serviceUrl, adminUrl } = addressesOf(name);
    return sdk.pulsarCluster({ name, process, serviceUrls: [serviceUrl], adminUrls: [adminUrl] });
  });
  const supervisor = sdk.createSupervisor({ clusters }, { codecs: CODECS, ...settings });
  supervisor.start();
  return supervisor;
}

export function publish(topic: Topic | undefined, ...payloads: readonly string[]): void {
  for (const payload of payloads) {
    const outer = { producerName: payload, sequenceId: 0, publishedAtMs: Date.now() };
    topic?.append(readEntry(writeEntry(outer, [{ key: 'k', payload }], false)));
  }
}

/** Connects a consumer to `billing`. It acknowledges each message that it gets, and adds it to the returned list. */
export function consume(broker: Broker, permits = 100): readonly string[] {
  const subscription = broker.topic(CLASSIC)?.subscriptions.get('billing');
  if (subscription === undefined) throw new Error(`${broker.name} lacks the subscription`);
  const received: string[] = [];
  subscription.add(
    {
      ...{ clientVersion: 'app', address: 'app', permits, onEndOfTopic: () => undefined, onClosed: () => undefined },
      onEntry({ position, payloads }) {
        received.push(...payloads);
        subscription.acknowledge(position, 'app');
      },
    },
    'Shared',
  );
  subscription.flowAtMs = Date.now();
  subscription.deliverSoon();
  return received;
}
