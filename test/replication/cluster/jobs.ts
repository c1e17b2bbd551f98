import { parseSourcePosition } from '../../../src/modules/entry/index.js';
import { type Job, type LoadedJob, runOf } from '../../../src/replication/cluster/wire/index.js';
import type { RequestedCopy } from '../../../src/replication/send-queue/index.js';
import type { RunBatch } from '../../../src/replication/send-queue/loop/runs.js';

export const PRODUCER = 'pulsar.repl.east.0';
export const ALL_KEYS = { start: 0, end: 0xffff };
export const SOURCES = [{ producer: PRODUCER, range: ALL_KEYS }];

/** Consecutive verbatim copies for segment 0. The first copy has the position `1:first`. */
export function copiesOf(batches: readonly string[], first = 0, target = {}): RequestedCopy<string>[] {
  return batches.map((data, i) => {
    const entry = first + i;
    const previous = entry === 0 ? null : `1:${entry - 1}`;
    const offer = { position: `1:${entry}`, previous, lowestHash: 0, sourceRange: { ...ALL_KEYS } };
    return { segmentId: 0, createdAtMs: 0, offer, data, ...target };
  });
}

/** Joins the whole batches that follow each other in one segment, as a loop does. */
export function runsOf(copies: readonly RequestedCopy<string>[]) {
  const runs: (Omit<RequestedCopy<string>, 'data'> & { batches: RunBatch<string>[] })[] = [];
  for (const [i, { data, ...copy }] of copies.entries()) {
    const batch = { position: parseSourcePosition(copy.offer.position), data, bytes: data.length };
    const before = copies[i - 1];
    const follows = before?.offer.position === copy.offer.previous && before.segmentId === copy.segmentId;
    const areWhole = batch.position.part === undefined && runs.at(-1)?.batches[0]?.position.part === undefined;
    if (follows && areWhole) runs.at(-1)?.batches.push(batch);
    else runs.push({ ...copy, batches: [batch] });
  }
  return runs;
}

export function storeJob(topic: string, copies: readonly RequestedCopy<string>[], fields = {}): LoadedJob<string> {
  const job: Job = {
    kind: 'store',
    topic,
    generation: 0,
    request: { producer: PRODUCER },
    runs: runsOf(copies).map(runOf),
  };
  return { job: { ...job, ...fields }, batches: copies.map(({ data }) => data) };
}

export function describeJob(topic: string, fields = {}): LoadedJob<string> {
  return { job: { kind: 'describe', topic, generation: 0, request: { sources: SOURCES }, ...fields }, batches: [] };
}
