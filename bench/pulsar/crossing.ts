/**
 * Measures the bytes between regions. Three clusters replicate one topic to each other, with a process beside each. Every entry
 * has to cross the link twice: once to each other cluster.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { StatusDocument } from '../../src/pulsar/cli/status/index.js';
import { writeBacklog } from './backlog.js';
import type { ReplicatorProcess } from './replicator-process.js';
import type { Site, Testbed } from './testbed.js';
import { createScalable, firstSegment, type Stored, scalableSize } from './ways.js';

/** The bytes on the link for each byte that has to cross, in each round. */
export interface Crossing {
  readonly withNearCluster: readonly number[];
  readonly without: readonly number[];
}

const ROUND_TRIP_MS = 80;
/** The entries that each cluster gets in a round, and the messages in each of them. */
const ENTRIES = 500;
const BATCH = 25;
/** A round ends when the link has carried less than one entry in this time, in milliseconds. */
const QUIET_MS = 500;
/** The time that the processes get to hand over segments, in milliseconds. */
const HAND_OVER_MS = 5_000;
const LIMIT_MS = 90_000;

export async function measureCrossing(bed: Testbed, rounds: number): Promise<Crossing> {
  await bed.network.setRoundTrip(ROUND_TRIP_MS);
  return { withNearCluster: await measure(bed, rounds, true), without: await measure(bed, rounds, false) };
}

async function measure(bed: Testbed, rounds: number, knowsPlace: boolean): Promise<readonly number[]> {
  const sites = [bed.source, bed.far, bed.near];
  const namespace = `public/crossing-${knowsPlace ? 'near' : 'anywhere'}`;
  const topic = `${namespace}/topic`;
  await bed.createNamespace(namespace, sites);
  await Promise.all(sites.map((site) => createScalable(site, topic)));
  const directions = sites.length * (sites.length - 1);
  const processes: ReplicatorProcess[] = [];
  // The first process takes all directions. If all started together, the nearest would usually win the race for each.
  for (const site of sites) {
    const settings = { name: `beside-${site.name}`, ...(knowsPlace && { nearCluster: site.name }) };
    const started = bed.startProcess({ sites, distant: sites.filter((other) => other !== site), namespace, settings });
    processes.push(started);
    await started.until('all directions run', (status) => running(status) === directions);
  }
  await sleep(HAND_OVER_MS);
  const ratios: number[] = [];
  // The first round does not count, because the processes open their producers in it.
  for (let round = 0; round <= rounds; round++) ratios.push(await oneRound(bed, sites, topic));
  await Promise.all(processes.map((one) => one.stop()));
  return ratios.slice(1);
}

function running({ topics }: StatusDocument): number {
  const segments = topics.flatMap(({ directions }) => directions.flatMap((direction) => direction.segments));
  return segments.filter(({ state }) => state === 'running').length;
}

async function oneRound(bed: Testbed, sites: readonly Site[], topic: string): Promise<number> {
  const size = async (): Promise<Stored> => {
    const all = await Promise.all(sites.map((site) => scalableSize(site, [topic])));
    return all.reduce((sum, one) => ({ entries: sum.entries + one.entries, bytes: sum.bytes + one.bytes }));
  };
  const [before, carriedBefore] = [await size(), await bed.network.carriedBytes()];
  for (const site of sites) await writeBacklog(site.client, firstSegment(topic), ENTRIES, BATCH);
  const expected = sites.length * sites.length * ENTRIES;
  const endMs = performance.now() + LIMIT_MS;
  for (let last = carriedBefore; ;) {
    await sleep(QUIET_MS);
    const [now, carried] = [await size(), await bed.network.carriedBytes()];
    const [entries, bytes] = [now.entries - before.entries, now.bytes - before.bytes];
    // Each cluster stores every entry, and one of them has the original.
    const needed = (bytes * (sites.length - 1)) / sites.length;
    if (entries >= expected && carried - last < bytes / entries) return (carried - carriedBefore) / needed;
    if (performance.now() > endMs) {
      throw new Error(`${topic} is not at rest after ${LIMIT_MS} ms; it has ${entries} of ${expected} entries`);
    }
    last = carried;
  }
}
