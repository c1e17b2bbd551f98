/** A topic with 1,000 segments beside one with 100, with sender and receiver in memory. A linear cost has a ratio of about 10. */

import { setTimeout as sleep } from 'node:timers/promises';
import { applyShape } from 'isthmus/core';
import { shapeOf } from 'isthmus/join-lattice';
import { formatLayout, parseLayout } from 'isthmus/replication';
import type { Layout } from 'isthmus/send-queue';
import { layoutWith, WAYS, type Way, WideStage } from '../test/replication/cluster/wide-stage.js';
import { cpuNsOf, liveHeapBytes } from './cluster/measures.js';
import { median, type Row } from './harness.js';

const SEGMENTS = { many: 1_000, few: 100 };
const ROUNDS = 5;
const WRITES = 300;
const CHECK_EVERY_MS = 10_000;

interface Cost {
  readonly measure: string;
  readonly value: number;
  readonly unit?: Row['unit'];
}

type Load = (way: Way, segments: number) => Promise<Cost[]>;

/** Returns when each segment of the source has had a copy, and has stored its progress. */
async function started(stage: WideStage): Promise<WideStage> {
  stage.writeToEachSegment();
  stage.start();
  await stage.untilStored(stage.east.size);
  await stage.time.pass(1_500);
  return stage;
}

function end(stage: WideStage): void {
  stage.stop();
  if (stage.reports.length > 0) throw stage.reports[0];
}

const start: Load = async (way, segments) => {
  const stage = new WideStage(way, segments);
  liveHeapBytes();
  const ns = await cpuNsOf(() => started(stage));
  // The compiled code of earlier runs goes at any time. So this compares with the heap just after the end, which has the stores too.
  const running = liveHeapBytes();
  end(stage);
  await stage.time.pass(CHECK_EVERY_MS);
  // An open job of the optimising compiler would keep the ended loop in the heap.
  await sleep(200);
  const heap = running - liveHeapBytes();
  return [
    { measure: 'start: CPU time', value: ns },
    { measure: 'start: kB on the link', value: stage.bytes / 1_000, unit: 'count' },
    { measure: 'start: kB of heap', value: heap / 1_000, unit: 'count' },
  ];
};

const slowStart: Load = async (way, segments) => {
  const stage = new WideStage(way, segments);
  stage.east.beforeRead = () => stage.time.wait(50);
  const ns = await cpuNsOf(() => started(stage));
  end(stage);
  return [{ measure: 'start with reads of 50 ms: CPU time', value: ns }];
};

/** Each write waits for the copies of the write before it. */
async function nsPerWrite(stage: WideStage, segmentId: number, hashes: readonly number[], writes: number) {
  const ns = await cpuNsOf(async () => {
    for (let i = 0; i < writes; i++) {
      const count = stage.west.size + hashes.length;
      stage.write(segmentId, hashes);
      await stage.untilStored(count);
    }
  });
  return ns / writes;
}

const write: Load = async (way, segments) => {
  const stage = await started(new WideStage(way, segments));
  const { segmentId, range } = stage.east.layout.active.at(-1) as Layout['active'][number];
  const same = await nsPerWrite(stage, segmentId, [range.start], WRITES);
  // A parse for each call would hide the cost of the loop.
  const text = JSON.stringify(formatLayout(stage.east.layout));
  const copies = Array.from({ length: WRITES / 3 }, () => parseLayout(JSON.parse(text)));
  stage.east.present = (layout) => copies.pop() ?? layout;
  const parsed = await nsPerWrite(stage, segmentId, [range.start], WRITES / 10);
  end(stage);
  return [
    { measure: 'write: CPU time', value: same },
    { measure: 'write with a new layout object for each call: CPU time', value: parsed },
  ];
};

/** The source merges its two segments, so that the new segment has inherited evidence too. */
const fanOut: Load = async (way, segments) => {
  const stage = new WideStage(way, 2, segments);
  const hashes = stage.westHashes;
  for (const { segmentId, range } of stage.east.layout.active) {
    stage.write(
      segmentId,
      hashes.filter((hash) => range.start <= hash && hash <= range.end),
    );
  }
  stage.start();
  await stage.untilStored(segments);
  const segmentId = reshape(stage, 1);
  await nsPerWrite(stage, segmentId, hashes, 1);
  const batch = await nsPerWrite(stage, segmentId, hashes, 5);
  const check = await cpuNsOf(() => stage.time.pass(CHECK_EVERY_MS));
  const copies = stage.west.size;
  stage.west.clear();
  const healing = await cpuNsOf(() => stage.untilStored(copies));
  stage.stop();
  return [
    { measure: 'batch for all segments of the peer: CPU time', value: batch },
    { measure: '10 idle seconds after those batches: CPU time', value: check },
    { measure: 'healing of those batches: CPU time', value: healing },
  ];
};

/** Gives the source so many segments, and returns the id of the last one. */
function reshape(stage: WideStage, segments: number): number {
  const layout = applyShape(stage.east.layout, shapeOf(layoutWith(segments)), { nowMs: stage.time.nowMs });
  stage.changeLayout(layout);
  return layout.nextSegmentId - 1;
}

const merge: Load = async (way, segments) => {
  const stage = await started(new WideStage(way, segments));
  const merging = await cpuNsOf(async () => {
    await nsPerWrite(stage, reshape(stage, 1), [0], 1);
  });
  // The old segments need their own checks for as long as a replica can lag.
  await stage.time.pass(9 * CHECK_EVERY_MS);
  const { gets } = stage.west;
  const idle = await cpuNsOf(() => stage.time.pass(3 * CHECK_EVERY_MS));
  end(stage);
  return [
    { measure: 'merge of all segments: CPU time', value: merging },
    { measure: '30 idle seconds after that merge: CPU time', value: idle },
    { measure: '30 idle seconds after that merge: windows read', value: stage.west.gets - gets, unit: 'count' },
  ];
};

const split: Load = async (way, segments) => {
  const stage = new WideStage(way, 1, segments);
  stage.write(0, stage.westHashes);
  stage.start();
  await stage.untilStored(segments);
  const ns = await cpuNsOf(async () => {
    reshape(stage, segments);
    stage.writeToEachSegment();
    await stage.untilStored(2 * segments);
  });
  end(stage);
  return [{ measure: 'split of one segment into all: CPU time', value: ns }];
};

async function rowsOf(load: Load, way: Way): Promise<Row[]> {
  // The compiler needs a first run.
  await load(way, SEGMENTS.many);
  const rounds: Record<keyof typeof SEGMENTS, Cost[]>[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    rounds.push({ few: await load(way, SEGMENTS.few), many: await load(way, SEGMENTS.many) });
  }
  const medianOf = (size: keyof typeof SEGMENTS, i: number) => median(rounds.map((one) => one[size][i]?.value ?? 0));
  return (rounds[0]?.many ?? []).map(({ measure, unit }, i) => ({
    measure: `${way}, 1,000 segments, ${measure}`,
    against: '100 segments',
    ns: medianOf('many', i),
    otherNs: medianOf('few', i),
    ...(unit && { unit }),
  }));
}

function suiteOf(...loads: readonly Load[]): () => Promise<Row[]> {
  return async () => {
    const rows: Row[] = [];
    for (const load of loads) for (const way of WAYS) rows.push(...(await rowsOf(load, way)));
    return rows;
  };
}

export const wideSuites = {
  wideStart: suiteOf(start, slowStart),
  wideWrite: suiteOf(write),
  wideFanOut: suiteOf(fanOut),
  wideChange: suiteOf(merge, split),
};
