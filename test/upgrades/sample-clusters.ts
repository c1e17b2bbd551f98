/** Two clusters of the simulated Pulsar, on which a release writes samples, and today's code continues with them. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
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

/** Deployments that sync `billing`. `active` is the setting. The consumers began on east, and run on `consumers` in the end. */
export const DEPLOYMENTS = {
  'a classic topic whose standby the release has created': { isClassic: true, isCreated: true, consumers: 'east' },
  'a classic topic with the setting active': { isClassic: true, active: 'east', consumers: 'east' },
  'a classic topic after a switch': { isClassic: true, consumers: 'west' },
  'a classic topic after a switch away from the setting': { isClassic: true, active: 'east', consumers: 'west' },
  'a classic topic whose standby is no mirror': { isClassic: true, consumers: 'east' },
  'a scalable topic with the setting active': { active: 'east', consumers: 'east' },
  'a scalable topic after a switch': { consumers: 'west' },
  'a scalable topic after a switch away from the setting': { active: 'east', consumers: 'west' },
  'a scalable topic whose standby is no mirror': { consumers: 'east' },
} as const satisfies Record<string, Deployment>;

export const DRILLS = {
  'a classic topic after a drill': { isClassic: true, active: 'east', consumers: 'east' },
  'a scalable topic after a drill': { active: 'east', consumers: 'east' },
} as const satisfies Record<string, Deployment>;

export const MOVE_SETTINGS: SupervisorSettings = { topics: {}, moves: { [TOPIC]: { from: 'east', to: 'west' } } };

export interface Deployment {
  readonly isClassic?: boolean;
  readonly isCreated?: boolean;
  readonly active?: string | undefined;
  readonly consumers: keyof typeof CLUSTERS;
}

export function settingsOf({ isClassic, active }: Deployment): SupervisorSettings {
  const topics = { [TOPIC]: { subscriptions: ['billing'], ...(active && { active }) } };
  return isClassic ? { topics: {}, classicTopics: topics } : { topics };
}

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

type Main = (args: string[], print: Record<'log' | 'error', (line: string) => void>) => Promise<number>;

/** Runs a command of the program, and throws if it fails. The codecs must be loaded, because that needs the real disk. */
export async function command(main: Main, line: string, settings: SupervisorSettings): Promise<void> {
  const clusters = Object.keys(CLUSTERS).map((name) => {
    const { serviceUrl, adminUrl } = addressesOf(name);
    return [name, { serviceUrls: serviceUrl, adminUrls: adminUrl }];
  });
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-sample-'));
  const file = join(folder, 'isthmus.json');
  writeFileSync(file, JSON.stringify({ clusters: Object.fromEntries(clusters), ...settings }));
  const said: string[] = [];
  const say = (text: string) => void said.push(text);
  const code = await main([...line.split(' '), '--config', file], { log: say, error: say }).finally(() =>
    rmSync(folder, { recursive: true }),
  );
  if (code !== 0) throw new Error(`${line} exits with ${code}: ${said.join('\n')}`);
}

/** The classic topic, or the first segment of the scalable one. */
export const topicOn = (broker: Broker) => broker.controller.segmentsOf(TOPIC)[0] ?? broker.topic(CLASSIC);

export function publish(topic: Topic | undefined, ...payloads: readonly string[]): void {
  for (const payload of payloads) {
    const outer = { producerName: payload, sequenceId: 0, publishedAtMs: Date.now() };
    topic?.append(readEntry(writeEntry(outer, [{ key: 'k', payload }], false)));
  }
}

/** Connects a consumer to `billing`. It acknowledges each message that it gets, and adds it to the returned list. */
export function consume(broker: Broker, permits = 100): readonly string[] {
  const subscription = topicOn(broker)?.subscriptions.get('billing');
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
