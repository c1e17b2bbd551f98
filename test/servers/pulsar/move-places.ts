/** The shared clusters and the judge, for the tests of what a move carries and leaves behind. */
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll } from 'vitest';
import { type Cluster, type Clusters, openClusters, openOldCluster } from '../../../scripts/real-brokers/brokers.js';
import { rest } from '../../../scripts/real-brokers/rest.js';
import { Judge, numbered, numbersOf } from './judge/index.js';

export const judge = new Judge();
/** Pulsar 4.0. */
export let from: Cluster;
/** Pulsar 5.0. */
export let to: Cluster;
export let region: Cluster;

/** Call this at the top of a test file. */
export function openPlaces(): void {
  let opened: Clusters[] = [];
  beforeAll(async () => {
    opened = await Promise.all([openOldCluster(), openClusters(2)]);
    [from, to, region] = opened.flatMap(({ all }) => all) as [Cluster, Cluster, Cluster];
  });
  afterAll(() => Promise.all([judge.close(), ...opened.map((clusters) => clusters.stop())]));
}

export type App = ReturnType<Judge['application']>;

export const FOR_EVER = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
export const WAIT = { timeout: 60_000, interval: 500 };
export const range = (first: number, end: number) => numbersOf(numbered(first, end));
export const onNamespace = ({ place }: App, method: string, path: string, body?: unknown) =>
  rest(place.cluster, method, `namespaces/${place.namespace}/${path}`, body);

/** Returns applications in two new namespaces: one on Pulsar 4.0, and one on the cluster of the destination. */
export async function ends(cluster = to): Promise<[App, App]> {
  const namespace = `public/inventory-${randomUUID().slice(0, 8)}`;
  const places = [
    { cluster: from, namespace },
    { cluster, namespace: cluster === from ? `${namespace}-new` : namespace },
  ];
  for (const place of places)
    await rest(place.cluster, 'PUT', `namespaces/${place.namespace}`, { bundles: { numBundles: 1 } });
  return places.map((place) => judge.application('java', place)) as [App, App];
}
