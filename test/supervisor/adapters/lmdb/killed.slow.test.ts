/**
 * Kills a process that writes to an `lmdbStorage` (SIGKILL) during appends, cursor writes and layout changes. Afterwards, all
 * writes that it has reported as complete must be stored, and all records must agree.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { DedupWindow, type Layout, type Segment } from 'isthmus';
import type { BrokerTopic } from 'isthmus/adapters/storage';
import { expect, it } from 'vitest';
import { bundle } from '../../../support/bundle.js';
import { storeFolder } from '../../../support/lmdb.js';
import { openTopic, readBody, SOURCES } from '../../../support/lmdb-stream.js';

const KILLS = 5;

interface Run {
  readonly child: ChildProcess;
  readonly lines: string[];
  /** Resolves when the writing process has ended and all its output was read. */
  readonly ended: Promise<unknown>;
  printed(kind: string): Promise<void>;
}

/** Starts a process that loads its modules, waits for a signal, and then writes to the store. */
function start(writer: string, folder: string): Run {
  const child = spawn(process.execPath, [writer, folder], { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines: string[] = [];
  let rest = '';
  const changed: (() => void)[] = [];
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    const pieces = (rest + text).split('\n');
    // Ignore the last line, because the killed process may not have printed it completely.
    rest = pieces.pop() ?? '';
    lines.push(...pieces);
    for (const wake of changed.splice(0)) wake();
  });
  const ended = once(child, 'close');
  return {
    child,
    lines,
    ended,
    async printed(kind) {
      while (!lines.some((line) => line.startsWith(kind))) {
        await Promise.race([ended, new Promise<void>((wake) => changed.push(wake))]);
        if (child.exitCode !== null) throw new Error(`the writer ended with ${child.exitCode}: ${lines.at(-1)}`);
      }
    },
  };
}

async function kill(run: Run, kind: string): Promise<void> {
  await run.printed('loaded');
  run.child.stdin?.write('go\n');
  await run.printed(kind);
  await new Promise((resolve) => setTimeout(resolve, Math.random() * 250));
  run.child.kill('SIGKILL');
  await run.ended;
  expect(run.lines.filter((line) => line.startsWith('fault'))).toEqual([]);
}

interface Contents {
  readonly places: ReadonlyMap<string, string>;
  readonly highest: ReadonlyMap<string, number>;
}

/** Reads all entries from the store. Checks that none exists twice, and that those of a source segment are in order. */
async function contentsOf(topic: BrokerTopic): Promise<Contents> {
  const places = new Map<string, string>();
  const highest = new Map<string, number>();
  for (const { segmentId, parentIds } of ascending(await topic.loadLayout())) {
    for (const source of SOURCES) {
      const inherited = parentIds.map((parentId) => highest.get(`${parentId} ${source}`) ?? 0);
      highest.set(`${segmentId} ${source}`, Math.max(0, ...inherited));
    }
    for (const { bytes } of await entriesOf(topic, segmentId)) {
      const { source, number } = readBody(bytes);
      const last = highest.get(`${segmentId} ${source}`) ?? 0;
      if (number <= last) expect.fail(`${source} ${number} comes after ${last} in segment ${segmentId}`);
      highest.set(`${segmentId} ${source}`, number);
      if (places.has(`${source} ${number}`)) expect.fail(`${source} ${number} is stored twice`);
      places.set(`${source} ${number}`, `${segmentId}`);
    }
  }
  return { places, highest };
}

async function entriesOf(topic: BrokerTopic, segmentId: number) {
  const source = topic.source('reader');
  if ((await source.backlog(segmentId)) === 0) return [];
  const limits = { maxEntries: 1e9, maxBytes: 1e12, signal: new AbortController().signal };
  return (await source.read(segmentId, undefined, limits)).entries;
}

function ascending({ segments }: Layout): Segment[] {
  return [...segments.values()].sort((a, b) => a.segmentId - b.segmentId);
}

function checkStored(lines: readonly string[], { places }: Contents): void {
  for (const line of lines) {
    const [kind, source, number, segmentId] = line.split(' ');
    if (kind !== 'stored') continue;
    const place = places.get(`${source} ${number}`);
    if (place !== segmentId) expect.fail(`${line}: it is in segment ${place}`);
  }
}

/** Checks that each watermark matches the last entry that was actually stored from that watermark's source segment. */
async function checkWindows(topic: BrokerTopic, { highest }: Contents): Promise<void> {
  for (const { segmentId } of ascending(await topic.loadLayout())) {
    const window = DedupWindow.restore((await topic.copyStore().segment(segmentId))?.window);
    for (const source of SOURCES) {
      const watermark = window.watermark(`pulsar.repl.b.${source}`);
      const known = watermark === undefined ? 0 : Number(watermark.entryId);
      expect(known, `window of segment ${segmentId}, source ${source}`).toBe(highest.get(`${segmentId} ${source}`));
    }
  }
}

async function checkCursors(lines: readonly string[], topic: BrokerTopic, { places }: Contents): Promise<void> {
  const cursors = await topic.cursors('b').load();
  for (const source of SOURCES) {
    const settled = Number(cursors.get(source)?.settled?.entryId ?? 0n);
    const printed = lines.filter((line) => line.startsWith(`cursor ${source} `)).map((line) => line.split(' ')[2]);
    expect(settled).toBeGreaterThanOrEqual(Math.max(0, ...printed.map(Number)));
    for (let number = 1; number <= settled; number++) {
      if (!places.has(`${source} ${number}`))
        expect.fail(`the cursor is at ${settled}, and ${source} ${number} is missing`);
    }
  }
}

async function checkLayout(lines: readonly string[], topic: BrokerTopic): Promise<void> {
  const printed = lines.filter((line) => line.startsWith('layout ')).map((line) => Number(line.split(' ')[1]));
  expect((await topic.loadLayout()).epoch).toBeGreaterThanOrEqual(Math.max(0, ...printed));
  const recorded = ascending(await topic.loadLayout()).map(({ segmentId, state }) => ({
    segmentId,
    sealed: state === 'sealed',
  }));
  expect(await topic.layoutHost().segments.list()).toEqual(recorded);
}

it('after a writer process is killed, each completed write is stored once, and no cursor is ahead of the stored entries; see B31 (early cursor)', async () => {
  const writer = await bundle(new URL('../../../support/lmdb-writer.ts', import.meta.url));
  const folder = storeFolder();
  const lines: string[] = [];
  let next = start(writer, folder.path);
  try {
    for (let kills = 0; kills < KILLS; kills++) {
      const run = next;
      await kill(run, kills % 3 === 2 ? 'layout' : 'stored');
      next = start(writer, folder.path);
      lines.push(...run.lines);
      const { topic, storage } = await openTopic(folder.path);
      const contents = await contentsOf(topic);
      checkStored(lines, contents);
      await checkWindows(topic, contents);
      await checkCursors(lines, topic, contents);
      await checkLayout(lines, topic);
      await storage.close();
    }
  } finally {
    next.child.kill('SIGKILL');
    folder.remove();
  }
  const count = (kind: string) => lines.filter((line) => line.startsWith(kind)).length;
  expect(count('stored')).toBeGreaterThan(KILLS);
  expect(count('cursor')).toBeGreaterThan(0);
  expect(count('layout')).toBeGreaterThan(0);
}, 120_000);
