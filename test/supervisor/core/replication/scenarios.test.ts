/**
 * Plays the transcripts in test/scenarios/replication and compares their output. With UPDATE_SCENARIOS=1 it writes them again.
 * Below each command are the effects of the replicator, each with its answer; `...` marks an answer that is held back.
 *
 * | command | meaning |
 * | --- | --- |
 * | `source 0-7fff` | the range of the source segment; default: the whole ring |
 * | `remote 0/2 8000/2 [readBack] [oneByOne] [max=1000] [ids=2,3]` | the segments of the remote by start, each with its number of buckets |
 * | `cursor 7:3, checkpoint 0:4 in 1, session 2` | the stored cursor of the segment |
 * | `options ttlMs=60000 windowBytes=5000` | the options of replicators that are created later; by default, cursors are written at once |
 * | `take up [untold]`, `start`, `crash`, `in two` | creates the replicator; reports that its parents are drained; ends the process; switches to another process |
 * | `entry 2.7 9.1 [x3] [schema=v1] [age=70s] [size=100] [to=c] [at=12:4]` | a batch of these keys; a key is named by the first digits of its segment hash and of its bucket hash, `-` is none |
 * | `encrypted 2.7 9.1`, `damaged 2.7`, `single 2.7`, `chunk m 1/3 2.7`, `marker` | other entries |
 * | `seal`, `rebuild 3`, `expire 7:4` | seals the source segment; creates it again in ledger 3; deletes entries up to 7:4 |
 * | `layout 0/1 4000/1 8000/1 [untold]`, `prune 0`, `tell layout` | changes the layout of the remote; sends it to the replicator, except with `untold` |
 * | `hold sends`, `let sends go` | holds back, or gives, the answers of a kind: `reads`, `opens`, `sends`, `writes`, `recoveries`, `grants`, `translations` |
 * | `arrives 0 [unanswered]`, `result 0 sealed` | the remote handles the oldest send to a segment; the oldest send gets this result |
 * | `opened 0 [fenced]`, `asked 0 [fails]`, `written [fails]`, `read [fails]`, `granted`, `translated` | gives one answer that was held back |
 * | `keep the read`, `the kept read` | delays the result of a read; delivers it |
 * | `cut`, `trim 0 up to 0:3`, `push the pin of 0 to 0:3`, `move the pin of 0 to 0:3`, `forget the cursor`, `remember the cursor`, `restore the cursor` | changes from outside: connections, stored entries, the pin, the cursor |
 * | `schema v1 w1`, `schema v1 incompatible` | the translation of a schema version |
 * | `skip 7:3`, `pause`, `resume`, `stop`, `advance 100ms` | commands of an operator; time passes |
 * | `end 0 0:40` | reports the present end of a remote segment |
 * | `check source from=7:1 to=7:4 entry=gone` | these facts show that a cluster has gone back; the run ends, and the next `take up` continues at `from` |
 * | `read gap 7:9 possible`, `start markers` | a read finds a gap, which is `harmless`, a `possible` or a `certain` loss; the subscription has passed only markers |
 * | `acknowledged 7:4` | the replicator learns where the source's own cursor stands |
 * | `status`, `counters`, `show` | prints the report of the replicator, its counters, and the contents of the remote |
 */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { hasReached, parseSourcePosition } from '../../../../src/modules/entry/index.js';
import { createLayout, type Layout, pruneSegment, splitSegment } from '../../../../src/modules/layout/index.js';
import { applyShape } from '../../../../src/replication/layout-changes/index.js';
import { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import {
  afterRemoteWentBack,
  afterSourceWentBack,
  type SegmentEvent,
  type StepBack,
  stepBack,
} from '../../../../src/supervisor/core/replication/index.js';
import {
  layoutText,
  positionText as position,
  verdictLines,
} from '../../../../src/supervisor/core/replication/trace/transcript.js';
import type { CursorRecord, SendResult } from '../../../../src/supervisor/ports/index.js';
import { createReplicator } from '../../../../src/supervisor/runtime/index.js';
import { type ProcessHost, Process as SimulatedProcess } from '../../../../src/testing/simulator/process.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { shape } from '../../../replication/convergence/shorthand.js';
import { codecs } from '../../../support/codecs.js';
import { HandClock } from '../../../support/hand-clock.js';
import { type Kind, type Process, SegmentStage, START_MS } from '../../../support/segment-stage.js';
import { encodeEntry } from '../../../support/stage-entries.js';
import { storedText, waitText } from '../../../support/stage-text.js';
import { until } from '../../../support/until.js';

const folder = new URL('../../../scenarios/replication/', import.meta.url);
const isUpdate = process.env.UPDATE_SCENARIOS === '1';

/** The scenario files with their test titles. A title is the first and the last sentence of the file's opening comment. */
const STORIES = readdirSync(folder)
  .filter((name) => name.endsWith('.txt'))
  .map((name) => {
    const [head = ''] = readFileSync(new URL(name, folder), 'utf8').split('\n\n');
    const sentences = head
      .slice(2)
      .replace(/\n# /g, ' ')
      .split(/(?<=\.) /);
    const title = [...new Set([sentences[0], sentences.at(-1)])].join(' ');
    return [`${name}: ${title}`, { name, head }] as const;
  });

describe('scenarios of replication', () => {
  it.each(STORIES)('a replicator behaves as in the transcript %s', async (_title, { name, head }) => {
    const file = new URL(name, folder);
    const told = readFileSync(file, 'utf8');
    const played = await play(told);
    if (isUpdate) writeFileSync(file, played);
    expect(played).toBe(isUpdate ? played : told);
    expect(head, 'a transcript begins with a comment').toMatch(/^(?:# .*\n?)+$/);
    expect(head, 'the first comment names a decision or a report').toMatch(/\b[RB]\d+[bc]?\b/);
  });
});

describe('the trace of a live replicator', () => {
  it.each(['window', 'readBack'] as const)(
    'a trace of a replicator that is played as a transcript gives the same trace again (dedup: %s)',
    async (dedup) => {
      const a = new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 1, buckets: 1, nowMs: START_MS }) });
      const b = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 2, buckets: 1, nowMs: START_MS }) });
      const append = (...keys: string[]) =>
        a.append(0, { head: encodeEntry('entry', keys, START_MS), payload: new Uint8Array() });
      const lines: string[] = [];
      const remote = { ...b.remote('a', { dedup }) };
      const replicator = createReplicator(
        {
          source: a.source('b'),
          remote,
          cursors: a.cursors('b'),
          clock: new HandClock(START_MS),
        },
        { codecs, maxReplicaLagMs: 0, cursorDelayMs: 0, trace: (_segmentId, line) => lines.push(line) },
      );
      append('2.7', 'c.7');
      append('2.8');
      replicator.start();
      await until(() => a.backlog(0, 'b') === 0);
      b.change((layout) => splitSegment(layout, 0, { nowMs: START_MS }));
      append('5.8', '1.2', 'd.1');
      await until(() => a.backlog(0, 'b') === 0);
      remote.maxEntryBytes = 10;
      append('2.7');
      await until(() => replicator.status().segments[0]?.held?.reason === 'tooLarge');
      await replicator.stop();
      expect(lines).toContain('> layout 0/1 4000/1 8000/1');
      expect((await play(lines.join('\n'))).split('\n')).toEqual(lines);
    },
  );
});

it.each([
  ['window', 'source'],
  ['window', 'remote'],
  ['readBack', 'source'],
  ['readBack', 'remote'],
] as const)('the trace of a restore is played as a transcript (dedup: %s, restored: the %s)', async (dedup, side) => {
  const topic = (cluster: string) =>
    new MemoryTopic({ cluster, layout: createLayout({ segments: 1, buckets: 1, nowMs: START_MS }) });
  const [a, b, keeper] = [topic('a'), topic('b'), topic('c')];
  const lines: string[] = [];
  const run = async (...keys: string[]) => {
    for (const key of keys) a.append(0, { head: encodeEntry('entry', [key], START_MS), payload: new Uint8Array() });
    await timeline.advance(3_000);
  };
  const timeline = new Timeline(true);
  const { clock } = new SimulatedProcess(
    { clock: timeline.clock, nowMs: () => timeline.clock.nowMs } as ProcessHost,
    1,
  );
  const ports = { source: a.source('b'), remote: b.remote('a', { dedup }), cursors: keeper.cursors('b'), clock };
  const replicator = createReplicator(ports, { codecs, cursorDelayMs: 0, trace: (_, line) => lines.push(line) });
  replicator.start();
  await run('2.7');
  const restore = (side === 'source' ? a : b).backUp();
  await run('2.8');
  restore();
  await run('2.9');
  await Promise.all([replicator.stop(), timeline.advance(1_000)]);
  expect(lines).toContain('wentBack: the segment ends before a known entry, or has another one there');
  expect(lines.filter((line) => line.endsWith('arrives at 0: stored'))).toHaveLength(side === 'source' ? 3 : 4);
  expect((await play(lines.join('\n'))).split('\n')).toEqual(lines);
});

/** Replays the commands of a scenario file, and returns the file's text with the replicator's actual output. */
async function play(transcript: string): Promise<string> {
  const story = new Story();
  const lines: string[] = [];
  let isOutput = false;
  for (const line of transcript.split('\n')) {
    if (line.startsWith('> ')) {
      lines.push(line, ...(await story.run(line.slice(2).trim())));
      isOutput = true;
    } else if (line === '' || line.startsWith('#')) {
      lines.push(line);
      isOutput = false;
    } else if (!isOutput) {
      throw new Error(`${line}: neither a comment nor a command, nor the output of one`);
    }
  }
  return lines.join('\n');
}

type OpenFailure = Extract<SegmentEvent, { type: 'openFailed' }>['failure'];

class Story {
  private source: { range?: { start: number; end: number } } = {};
  private options: Record<string, number | boolean> = {};
  private stage: SegmentStage | undefined;
  private name = 'one';
  private kept: (() => Promise<void>) | undefined;
  /** Each restores the remote as it was after the copy of a source position. */
  private readonly backups = new Map<string | undefined, () => void>();
  private remembered: SegmentStage['record'];

  async run(command: string): Promise<string[]> {
    const [verb = '', ...words] = command.split(/\s+/);
    const before = this.stage?.lines.length ?? 0;
    await this.perform(verb, words);
    return this.stage?.lines.slice(before) ?? [];
  }

  private get world(): SegmentStage {
    if (this.stage === undefined) throw new Error('there is no remote yet');
    return this.stage;
  }

  private get process(): Process {
    return this.world.process(this.name);
  }

  private async perform(verb: string, words: readonly string[]): Promise<void> {
    const [first = '', second = ''] = words;
    switch (verb) {
      case 'source':
        this.source = { range: rangeOf(first) };
        return;
      case 'remote':
        return this.stage?.rewound === undefined ? this.build(words) : undefined;
      case 'check':
        return this.check(first as StepBack['side'], optionsIn(words));
      case 'options':
        for (const [name, value] of optionsIn(words)) this.options[name] = value === 'true' ? true : Number(value);
        if (this.stage !== undefined) this.stage.options = this.options;
        return;
      case 'cursor':
        return this.world.replaceRecord(recordOf(words.join(' ')));
      case 'search':
        this.world.search = first === 'everywhere' ? {} : { readBack: 'checkpoints' };
        return;
      case 'acknowledged':
        return this.process.tell({ type: 'acknowledged', position: parseSourcePosition(first) });
      case 'limit':
        return this.process.tell({ type: 'limit', maxEntryBytes: Number(first) });
      case 'end': {
        const until = words[3] === undefined ? undefined : parseSourcePosition(words[3]);
        const end = { type: 'end', segmentId: Number(first), at: parseSourcePosition(second), until } as const;
        return this.process.tell(words.includes('searched') ? { ...end, isSearched: true } : end);
      }
      case 'take':
        await this.process.takeUp();
        if (second === 'untold') return;
        return this.process.tell({ type: 'layout', layout: this.world.remoteLayout });
      case 'start':
        return this.process.start(first === 'rebuilt', first === 'markers');
      case 'crash':
        return this.process.crash();
      case 'in':
        this.name = first;
        return;
      case 'entry':
      case 'encrypted':
      case 'damaged':
      case 'single':
      case 'chunk':
      case 'marker':
        return this.append(verb, words);
      case 'seal':
        this.world.source.isSealed = true;
        return this.world.sourceChanged();
      case 'rebuild':
        return this.world.source.rebuild(BigInt(first));
      case 'expire':
        this.world.source.acknowledged = parseSourcePosition(first);
        return;
      case 'layout':
        this.world.topic.change((layout) =>
          applyShape(layout, shape(words.filter((word) => word !== 'untold').join(' ')), { nowMs: START_MS }),
        );
        return words.includes('untold') ? this.world.say(layoutText(this.world.remoteLayout)) : this.tellLayout();
      case 'prune':
        this.world.topic.change((layout) => pruneSegment(layout, Number(first)));
        return this.tellLayout();
      case 'tell':
        return this.tellLayout();
      case 'hold':
        this.world.held.add(first as Kind);
        return;
      case 'let':
        return this.process.letGo(first as Kind);
      case 'arrives':
        await this.process.arrives(Number(first), second === 'unanswered');
        return void this.backups.set(
          /(\S+) .*arrives/.exec(this.world.lines.findLast((line) => line.includes(' arrives ')) ?? '')?.[1],
          this.world.topic.backUp(),
        );
      case 'result':
        return this.process.result(Number(first), resultOf(second, words[2]));
      case 'opened':
        return this.process.opened(
          Number(first),
          second === '' ? undefined : ({ type: second, reason: 'the story says so' } as OpenFailure),
        );
      case 'asked':
        return this.process.recovered(Number(first), second === '' ? undefined : 'the story says so');
      case 'written':
        if (first === 'shared') return this.process.written(undefined, true);
        return this.process.written(first === '' ? undefined : 'the story says so');
      case 'read':
        if (first === 'deferred') return this.process.deferRead();
        if (first === 'gap') return this.process.endReadInGap(parseSourcePosition(second), words[2]);
        return this.process.endRead(first === '' ? undefined : 'the story says so');
      case 'granted':
        return this.process.granted();
      case 'translated':
        return this.process.translated();
      case 'keep':
        this.kept = this.process.takeRead();
        return;
      case 'the':
        return this.kept?.();
      case 'cut':
        return this.world.topic.disconnect();
      case 'trim':
        this.world.topic.trim(Number(first), parseSourcePosition(words[3] ?? ''));
        return;
      case 'push':
        this.world.topic.trim(Number(words[3]), parseSourcePosition(words[5] ?? ''), { force: true });
        return;
      case 'move':
        return this.world.remote.pin?.move(Number(words[3]), parseSourcePosition(words[5] ?? ''));
      case 'forget':
        this.world.source.acknowledged = undefined;
        return this.world.replaceRecord(undefined);
      case 'remember':
        this.remembered = this.world.record;
        return;
      case 'restore':
        this.world.source.acknowledged = this.remembered?.settled;
        return this.world.replaceRecord(this.remembered);
      case 'schema':
        this.world.schemas.set(
          first,
          second === 'incompatible'
            ? { type: 'incompatible', reason: `${first} cannot be read there` }
            : { type: 'translated', version: Buffer.from(second) },
        );
        return;
      case 'skip':
        return this.process.tell({ type: 'skip', position: parseSourcePosition(first) });
      case 'pause':
      case 'store':
      case 'resume':
      case 'stop':
        return this.process.tell({ type: verb });
      case 'advance':
        return this.world.advance(milliseconds(first));
      case 'status':
        return this.status();
      case 'counters':
        return this.counters();
      case 'show':
        for (const line of storedText(this.world.topic)) this.world.say(line);
        return;
      default:
        throw new Error(`${verb}: no such command`);
    }
  }

  private async check(side: StepBack['side'], given: ReadonlyMap<string, string>): Promise<void> {
    const { from, to, ...facts } = Object.fromEntries(given);
    const at = (text = 'nothing') => (text === 'nothing' ? undefined : parseSourcePosition(text));
    const { world } = this;
    const [record, step] = [world.record ?? recordOf('nothing'), stepBack(side, world.nowMs, at(from), at(to))];
    await this.process.crash();
    if (side === 'remote') this.backups.get(from)?.();
    world.rewound =
      side === 'remote'
        ? afterRemoteWentBack(record, step, new Set())
        : afterSourceWentBack(record, step, world.remote.supports.dedup === 'window');
    world.source.entries = world.source.entries.filter(({ position }) => hasReached(step.from, position));
    world.source.acknowledged = undefined;
    world.replaceRecord(world.rewound);
    for (const line of verdictLines(facts, world.rewound)) world.say(line);
  }

  private build(words: readonly string[]): void {
    const max = optionsIn(words).get('max');
    const ids = optionsIn(words).get('ids')?.split(',').map(Number);
    const cells = shape(words.join(' ')).cells;
    const [buckets = 0, ...others] = cells.map(({ entryBucketSplits }) => entryBucketSplits.length + 1);
    if (others.some((other) => other !== buckets)) throw new Error('a remote begins with equal numbers of buckets');
    const boundaries = cells.slice(1).map(({ range }) => range.start);
    const layout = createLayout({ boundaries, buckets, nowMs: START_MS });
    this.stage = new SegmentStage({
      source: this.source,
      layout: ids === undefined ? layout : renumber(layout, ids),
      remote: {
        dedup: words.includes('readBack') ? 'readBack' : 'window',
        failStop: !words.includes('oneByOne'),
      },
      ...(max === undefined ? {} : { maxEntryBytes: Number(max) }),
      options: this.options,
    });
  }

  private async append(verb: string, words: readonly string[]): Promise<void> {
    const { source } = this.world;
    const times = words.find((word) => /^x\d+$/.test(word));
    const { nowMs } = this.world;
    const content = words.filter((word) => word !== times);
    for (let i = 0; i < Number(times?.slice(1) ?? 1); i++) {
      const place = optionsIn(words).get('at');
      const at = source.append(
        encodeEntry(verb, content, nowMs),
        place === undefined ? undefined : parseSourcePosition(place),
      );
      if (!this.process.isRunning) this.world.say(`the source has ${position(at)}`);
    }
    await this.world.sourceChanged();
  }

  private async tellLayout(): Promise<void> {
    this.world.say(layoutText(this.world.remoteLayout));
    for (const process of this.world.processes.values()) {
      if (process.isRunning) await process.tell({ type: 'layout', layout: this.world.remoteLayout });
    }
  }

  private status(): void {
    const { state, waitingFor, settled, unsettledEntries, held, lanes } = this.process.machine.report();
    const rest = state === 'drained' || (state === 'stopped' && waitingFor.for === 'nothing');
    this.world.say(rest ? state : `${state}, waits for ${waitText(waitingFor)}`);
    this.world.say(`settled up to ${position(settled)}, ${unsettledEntries} read and not settled`);
    if (held !== undefined) this.world.say(`holds ${position(held.position)}, ${held.reason}`);
    for (const { segmentId, state: lane, inFlight, queued, failure } of lanes) {
      const counts = `${inFlight} in flight, ${queued} queued`;
      this.world.say(`lane to ${segmentId}: ${lane}, ${counts}${failure === undefined ? '' : `; ${failure}`}`);
    }
  }

  private counters(): void {
    const parts = Object.entries(this.process.counters).flatMap(([name, value]) => {
      if (name.endsWith('Bytes')) return [];
      if (typeof value === 'number') return value === 0 ? [] : [`${name} ${value}`];
      return Object.entries(value as Record<string, number>).map(([kind, n]) => `${name} ${kind} ${n}`);
    });
    this.world.say(parts.join(', ') || 'nothing counted');
  }
}

function renumber(layout: Layout, ids: readonly number[]): Layout {
  const active = layout.active.map((segment, i) => ({ ...segment, segmentId: ids[i] ?? segment.segmentId }));
  const segments = new Map(active.map((segment) => [segment.segmentId, segment]));
  return { ...layout, active, segments, nextSegmentId: Math.max(...ids) + 1 };
}

/** Parses a cursor record from the text that `recordText` writes. */
function recordOf(text: string): CursorRecord {
  const parts = text.split(', ');
  const [settled = 'nothing'] = parts;
  const all = (pattern: RegExp) =>
    parts.flatMap((part) => [pattern.exec(part) ?? []]).filter(({ length }) => length > 0);
  return {
    session: Number(all(/^session (\d+)$/)[0]?.[1] ?? 1),
    ...(settled === 'nothing' ? {} : { settled: parseSourcePosition(settled) }),
    drained: parts.includes('drained'),
    skipped: all(/^skipping (.*)$/).map(([, at = '']) => parseSourcePosition(at)),
    checkpoints: new Map(
      all(/^checkpoint (.*) in (\d+)$/).map(([, at = '', id]) => [Number(id), parseSourcePosition(at)]),
    ),
  };
}

function resultOf(type: string, hash = '0'): SendResult {
  const reason = 'the story says so';
  switch (type) {
    case 'stored':
    case 'duplicate':
    case 'gap':
      return { type };
    case 'partial':
      return { type, partial: Number.parseInt(hash, 16) };
    default:
      return { type: type as 'sealed', reason };
  }
}

function optionsIn(words: readonly string[]): ReadonlyMap<string, string> {
  return new Map(words.flatMap((word) => (word.includes('=') ? [word.split('=') as [string, string]] : [])));
}

function rangeOf(text: string): { start: number; end: number } {
  const [start = '0', end = 'ffff'] = text.split('-');
  return { start: Number.parseInt(start, 16), end: Number.parseInt(end, 16) };
}

function milliseconds(text: string): number {
  const [, amount = '0', unit = 's'] = /^(\d+)(ms|s|m|h)$/.exec(text) ?? [];
  return Number(amount) * ({ ms: 1, s: 1000, m: 60_000, h: 3_600_000 }[unit] ?? 1);
}
