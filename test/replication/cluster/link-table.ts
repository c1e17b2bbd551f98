/** Two clusters on a link with a given speed and distance, in virtual time. A batch only names its size. */
import { seededRandom } from 'isthmus/testing';
import { expect } from 'vitest';
import type { ClusterRequest } from '../../../src/replication/index.js';
import { FORMAT, newStage } from './stage.js';

export interface Link {
  readonly tripMs: number;
  /** Default: no limit. */
  readonly megabits?: number;
  /** True if the requests in flight divide the bandwidth. By default, the link carries one request after the other. */
  readonly isShared?: boolean;
  /** Each request is delayed by up to so much more, so that requests overtake each other. */
  readonly jitterMs?: number;
  /** The time of each commit on the peer. */
  readonly commitMs?: number;
}

const PACKET_BYTES = 25_000;

const sizeOf = (batch: string) => Number.parseInt(batch, 10);

export function onLink({ tripMs, megabits = Number.POSITIVE_INFINITY, isShared, jitterMs = 0, commitMs = 0 }: Link) {
  const { east, west, time, pass } = newStage(['east', 'west']);
  const random = seededRandom(1);
  const counts = { sentBytes: 0, commits: 0 };
  const writtenAtMs = new Map<string, number>();
  const delays = new Map<string, number[]>();
  let freeAtMs = 0;

  function transmit(bytes: number, delayMs: number): Promise<void> {
    freeAtMs = Math.max(freeAtMs, time.nowMs) + bytes / (megabits * 125);
    return time.wait(Math.round(freeAtMs - time.nowMs + delayMs));
  }

  async function send(request: ClusterRequest<string>) {
    const bytes = request.batches.reduce((sum, batch) => sum + sizeOf(batch), 0);
    counts.sentBytes += bytes;
    let leftBytes = bytes + request.header.length;
    for (; isShared && leftBytes > PACKET_BYTES; leftBytes -= PACKET_BYTES) await transmit(PACKET_BYTES, 0);
    await transmit(leftBytes, tripMs / 2 + random() * jitterMs);
    const response = await west.receive(request);
    await time.wait(tripMs / 2);
    return response;
  }

  const appended = new Set<string>();
  west.store.before = (call, topic = '') => {
    if (call === 'append') appended.add(topic);
    if (call === 'committed' && appended.delete(topic)) takeCommit(topic);
    return call === 'commit' && commitMs > 0 && time.wait(commitMs);
  };

  function takeCommit(topic: string): void {
    counts.commits++;
    const known = delays.get(topic) ?? [];
    delays.set(topic, known);
    for (const { data } of west.store.batches(topic).slice(known.length)) {
      known.push(time.nowMs - (writtenAtMs.get(data) as number));
    }
  }

  return {
    counts,
    pass,
    /** The time from each write of a topic to its copy, for the copies that have arrived. */
    delaysOf: (topic: string) => delays.get(topic) ?? [],

    start(): void {
      const format = { ...FORMAT, sizeOf };
      west.start({ format }, {});
      east.start({ format }, { west: { send } });
    },

    produce(topic: string, bytes: number): void {
      if (east.store.factsOf(topic) === undefined) east.create(topic);
      const batch = `${bytes} bytes of number ${writtenAtMs.size}`;
      writtenAtMs.set(batch, time.nowMs);
      east.produce(topic, batch);
    },

    expectCopied(topics: readonly string[]): void {
      for (const topic of topics) expect(west.store.data(topic)).toEqual(east.store.data(topic));
      expect(east.codes()).toEqual([]);
    },
  };
}
