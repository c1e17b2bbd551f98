/**
 * Sends entries to segments that detect duplicates, with lost sends, lost answers, crashes and layout changes. Each answer is
 * compared with what the destination has stored.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { DedupWindow, type Offer } from '../../../src/modules/dedup-keys/index.js';
import { type Entry, type MessageFields, readBatch } from '../../../src/modules/entry/index.js';
import {
  choosePath,
  inspectBatch,
  type Rectangle,
  type SourceSegment,
} from '../../../src/modules/fit-checks/internal.js';
import type { Layout } from '../../../src/modules/layout/index.js';
import { rebatch } from '../../../src/modules/re-batcher/index.js';
import { FULL_RANGE } from '../../../src/modules/ring/index.js';
import { arbLayoutHistory, type LayoutHistory, type LayoutStep, layoutAfter } from '../../../src/testing/layouts.js';
import { cases } from '../../support/cases.js';
import { codecs } from '../../support/codecs.js';
import { refusal } from '../../support/expect.js';
import {
  batch,
  bucketHashOf,
  FIVE_MIB,
  keysIn,
  message,
  OPTIONS,
  openPart,
  STAMP,
  single,
} from '../../support/rebatch.js';
import { remoteLayoutOf } from '../../support/remote-values.js';
import { type Answer, storeIn } from '../../support/window.js';

/** What happens to a send: it arrives, it is lost, or its answer is lost. */
type Fate = 'arrives' | 'lost' | 'unanswered';

interface Message {
  readonly body: string;
  readonly key: string | undefined;
  readonly hash: number;
}

interface Send {
  readonly segmentId: number;
  readonly offer: Offer;
  readonly messages: readonly Message[];
  readonly rectangle: Rectangle;
  readonly entry: number;
}

const PRODUCER = 'isthmus.a.5';
const EVERYTHING: Rectangle = { range: FULL_RANGE, buckets: FULL_RANGE };

class Destination {
  readonly log: Message[] = [];
  private readonly windows = new Map<number, DedupWindow>();

  constructor(
    private layout: Layout,
    private readonly source: SourceSegment,
    private readonly storedTwiceIsWrong: boolean,
  ) {
    for (const id of layout.segments.keys()) this.windows.set(id, new DedupWindow());
  }

  get remote() {
    return remoteLayoutOf(this.layout);
  }

  change(next: Layout): void {
    for (const { segmentId, parentIds } of [...next.segments.values()].sort((a, b) => a.segmentId - b.segmentId)) {
      if (this.windows.has(segmentId)) continue;
      const parents = parentIds.flatMap((id) => {
        const window = this.windows.get(id);
        const range = next.segments.get(id)?.range;
        return window === undefined || range === undefined ? [] : [{ window, range }];
      });
      this.windows.set(segmentId, DedupWindow.inherit(parents));
    }
    this.layout = next;
  }

  /** Simulates the remote's duplicate check for one send, and asserts that the result agrees with the stored messages. */
  receive({ segmentId, offer, messages }: Send): Answer {
    // Restore the dedup window before each send, as the destination does after a crash.
    const window = DedupWindow.restore(this.windows.get(segmentId)?.snapshot());
    this.windows.set(segmentId, window);
    const answer = storeIn(window, PRODUCER, { ...offer, sourceRange: this.source.range });
    const stored = new Set(this.log.map(({ body }) => body));
    const here = messages.filter(({ body }) => stored.has(body));
    if (answer === 'duplicate') expect(here).toEqual(messages);
    if (typeof answer === 'object') {
      const below = messages.filter(({ hash }) => hash <= answer.partial);
      expect(below.every(({ body }) => stored.has(body))).toBe(true);
      if (this.storedTwiceIsWrong) expect(here).toEqual(below);
    }
    if (answer === 'accept') {
      if (this.storedTwiceIsWrong) expect(here).toEqual([]);
      this.log.push(...messages);
    }
    return answer;
  }
}

class Source {
  private done = new Map<number, Rectangle[]>();
  private settled = 0;
  private maxEntryBytes = FIVE_MIB;
  private saved = 0;

  constructor(
    private readonly segment: SourceSegment,
    private readonly entries: readonly Entry[],
    private readonly destination: Destination,
  ) {}

  get isDrained(): boolean {
    return this.settled === this.entries.length;
  }

  saveCursor(): void {
    this.saved = this.settled;
  }

  crash(): void {
    this.done.clear();
    this.settled = this.saved;
  }

  run(fate: () => Fate, maxEntryBytes = FIVE_MIB): void {
    this.maxEntryBytes = maxEntryBytes;
    const lanes = new Map<number, Send[]>();
    for (const send of this.plan()) lanes.set(send.segmentId, [...(lanes.get(send.segmentId) ?? []), send]);
    for (const lane of lanes.values()) {
      let previous: Offer['position'] | undefined;
      let failed = false;
      for (const send of lane) {
        const its = fate();
        const offer = { ...send.offer, previous };
        previous = send.offer.position;
        const answer = its === 'lost' ? undefined : this.destination.receive({ ...send, offer });
        if (its === 'lost' || its === 'unanswered' || answer === 'gap') failed = true;
        if (failed || answer === undefined || answer === 'gap') continue;
        if (typeof answer === 'string') this.acknowledge(send.entry, send.rectangle);
        else {
          const { buckets } = send.rectangle;
          this.acknowledge(send.entry, { ...send.rectangle, buckets: { ...buckets, end: answer.partial } });
          failed = true;
        }
      }
    }
    while (this.settled < this.entries.length && this.sendsOf(this.settled).length === 0) this.settled++;
  }

  private acknowledge(entry: number, rectangle: Rectangle): void {
    this.done.set(entry, [...(this.done.get(entry) ?? []), rectangle]);
  }

  private plan(): Send[] {
    return this.entries.flatMap((_, i) => (i < this.settled ? [] : this.sendsOf(i)));
  }

  private sendsOf(index: number): Send[] {
    const entry = this.entries[index] ?? expect.fail('no entry');
    const position = { ledgerId: 7n, entryId: BigInt(index) };
    const done = this.done.get(index) ?? [];
    if (done.includes(EVERYTHING)) return [];
    const { remote } = this.destination;
    const chosen = choosePath(entry, this.segment, remote, { done });
    const path = chosen.kind === 'inspect' ? inspectBatch(entry, this.segment, remote, { codecs }) : chosen;
    if (path.kind === 'skip') return [];
    if (path.kind === 'verbatim') {
      const lowestHash = entry.metadata.stamp?.min;
      return [
        {
          segmentId: path.segmentId,
          offer: { position, previous: undefined, lowestHash },
          messages: messagesOf(entry),
          rectangle: EVERYTHING,
          entry: index,
        },
      ];
    }
    const stamp = { ...STAMP, sourcePosition: position };
    const parts = (maxEntryBytes: number) =>
      rebatch(entry, this.segment, remote, { ...OPTIONS, stamp, done, maxEntryBytes });
    // A real replicator would block on an entry that exceeds the remote's size limit. This test raises the limit instead.
    const isTooLarge = refusal(() => parts(this.maxEntryBytes)) === 'tooLarge';
    return parts(isTooLarge ? FIVE_MIB : this.maxEntryBytes).map((part) => {
      const { segmentId, lowestHash, rectangle } = part;
      return {
        segmentId,
        offer: { position: part.position, previous: undefined, lowestHash },
        messages: messagesOf(openPart(part)),
        rectangle,
        entry: index,
      };
    });
  }
}

function messagesOf(entry: Entry): Message[] {
  const { metadata, payload } = entry;
  const text = (bytes: Uint8Array) => Buffer.from(bytes).toString('utf8');
  if (metadata.numMessagesInBatch === undefined) {
    const { partitionKey: key } = metadata;
    return [{ body: text(payload), key, hash: bucketHashOf({ partitionKey: key }) }];
  }
  return readBatch(entry, codecs).map(({ partitionKey: key, bucketHash: hash, payload: body }) => ({
    body: text(body),
    key,
    hash,
  }));
}

interface Round {
  readonly fates: readonly Fate[];
  /** The remote's maximum entry size. A low value forces batches to be split into more parts. */
  readonly maxEntryBytes: number;
  readonly save: boolean;
  readonly crash: boolean;
}

interface Schedule {
  readonly source: SourceSegment;
  /** The source entries, each given as the keys of its messages. If `single` is set, the entry is one unbatched message. */
  readonly entries: readonly { readonly keys: readonly (number | undefined)[]; readonly single: boolean }[];
  readonly history: LayoutHistory;
  /** The test sends entries in rounds. Between rounds, the remote's layout may change. */
  readonly rounds: readonly Round[];
}

function arbSchedule(options: { merges: boolean; faults: readonly Fate[]; crashes: boolean }): fc.Arbitrary<Schedule> {
  const allowed = (step: LayoutStep) => options.merges || step.type === 'split' || step.type === 'rebucket';
  const history = arbLayoutHistory({ maxSteps: 5 }).map(({ segments, steps }) => ({
    segments,
    steps: steps.filter((step) => step.type !== 'prune' && allowed(step)),
  }));
  return fc.record({
    source: fc
      .constantFrom(FULL_RANGE, { start: 0, end: 0x7fff }, { start: 0x4000, end: 0xbfff })
      .map((range) => ({ segmentId: 5, range, legacy: false })),
    entries: fc.array(
      fc.record({
        keys: fc.array(fc.option(fc.nat({ max: 7 }), { freq: 5, nil: undefined }), { minLength: 1, maxLength: 5 }),
        single: fc.boolean(),
      }),
      { minLength: 1, maxLength: 5 },
    ),
    history,
    rounds: fc.array(
      fc.record({
        fates: fc.array(fc.constantFrom<Fate>('arrives', ...options.faults), { maxLength: 10 }),
        maxEntryBytes: fc.constantFrom(FIVE_MIB, 110, 130),
        save: fc.boolean(),
        crash: options.crashes ? fc.boolean() : fc.constant(false),
      }),
      { maxLength: 8 },
    ),
  });
}

/** Runs the given rounds, and then more rounds without losses, until all messages are acknowledged. */
function play({ source: segment, entries, history, rounds }: Schedule, storedTwiceIsWrong: boolean) {
  const pool = keysIn(segment.range).slice(0, 8);
  const messages = entries.map(({ keys, single: alone }, e) =>
    keys
      .slice(0, alone ? 1 : undefined)
      .map((key, m): MessageFields => message(key === undefined ? undefined : pool[key], `${e}.${m}`)),
  );
  const stored = messages.map((list, e) => {
    const [first] = list;
    return entries[e]?.single && first !== undefined
      ? single({ partitionKey: first.partitionKey }, { body: `${e}.0` })
      : batch(list);
  });
  const destination = new Destination(layoutAfter({ ...history, steps: [] }), segment, storedTwiceIsWrong);
  const source = new Source(segment, stored, destination);
  let steps = 0;
  for (const { fates, maxEntryBytes, save, crash } of rounds) {
    let sends = 0;
    source.run(() => fates[sends++] ?? 'arrives', maxEntryBytes);
    if (save) source.saveCursor();
    if (crash) source.crash();
    if (steps < history.steps.length)
      destination.change(layoutAfter({ ...history, steps: history.steps.slice(0, ++steps) }));
  }
  for (let rounds = 0; !source.isDrained; rounds++) {
    expect(rounds).toBeLessThan(2 * stored.length + 2);
    source.run(() => 'arrives');
  }
  const sent = messages.flatMap((list) =>
    list.map(({ payload, partitionKey }) => ({ body: Buffer.from(payload).toString('utf8'), key: partitionKey })),
  );
  return { sent, log: destination.log.map(({ body, key }) => ({ body, key })) };
}

type Keyed = readonly { readonly body: string; readonly key: string | undefined }[];

/** Groups message bodies by key, in order and without duplicates. Messages without a key form one group. */
function byKey(messages: Keyed): Record<string, string[]> {
  const bodies: Record<string, string[]> = {};
  for (const { body, key = '(none)' } of messages) {
    const list = bodies[key] ?? [];
    if (!list.includes(body)) bodies[key] = [...list, body];
  }
  return bodies;
}

describe('sends to dedup windows, with faults (R11 parts, to R13 inherited dedup)', () => {
  it('if the remote splits segments and the source crashes, all messages are stored once, in order (B01 failed send overtaken, B31 early cursor)', async () => {
    await fc.assert(
      fc.property(arbSchedule({ merges: false, faults: ['lost', 'unanswered'], crashes: true }), (schedule) => {
        const { sent, log } = play(schedule, true);
        expect(log).toHaveLength(sent.length);
        expect(byKey(log)).toEqual(byKey(sent));
      }),
      { numRuns: cases(120) },
    );
  });

  it('if the remote merges segments and sends are lost, all messages are stored once, in order', async () => {
    await fc.assert(
      fc.property(arbSchedule({ merges: true, faults: ['lost'], crashes: false }), (schedule) => {
        const { sent, log } = play(schedule, true);
        expect(log).toHaveLength(sent.length);
        expect(byKey(log)).toEqual(byKey(sent));
      }),
      { numRuns: cases(120) },
    );
  });

  it('if the remote merges segments, sends are lost and the source crashes, messages may be stored twice, but none is lost or out of order', async () => {
    await fc.assert(
      fc.property(arbSchedule({ merges: true, faults: ['lost', 'unanswered'], crashes: true }), (schedule) => {
        const { sent, log } = play(schedule, false);
        expect(byKey(log)).toEqual(byKey(sent));
      }),
      { numRuns: cases(120) },
    );
  });
});
