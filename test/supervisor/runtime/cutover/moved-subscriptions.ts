/** A move with subscriptions, for the tests of their positions. */
import { parseEntry, type SourcePosition } from 'isthmus/core';
import { expect } from 'vitest';
import { entryKey, parseSourcePosition } from '../../../../src/modules/entry/index.js';
import { sharedAbortController } from '../../../../src/platform/index.js';
import { unionOf } from '../../../../src/supervisor/core/subscriptions/position-ranges.js';
import type { CutoverPorts } from '../../../../src/supervisor/ports/index.js';
import type { CountedTopic, TopicPositions } from '../../../../src/supervisor/ports/private/index.js';
import { CutoverRun } from '../../../../src/supervisor/runtime/cutover/run.js';
import { moveSubscriptions, prepareSubscriptions } from '../../../../src/supervisor/runtime/cutover/subscriptions.js';
import { codecs } from '../../../support/codecs.js';
import { counted, jsonStore, Stage, type Stored } from '../audit/stage.js';

/** A move from a to b. A subscription is the set of the entries that it has acknowledged. */
export class Move extends Stage {
  readonly acknowledged = { a: new Map<string, Set<string>>(), b: new Map<string, Set<string>>() };
  readonly sent: SourcePosition[] = [];
  readonly preparation = jsonStore();
  onRead: ((count: number) => unknown) | undefined;
  readonly destination = counted(this.ports().destination, (count) => this.onRead?.(count));

  /** The topics that show only the sizes of their backlogs. */
  private scalable = '';
  /** The entries that their backlogs have delivered. */
  delivered = 0;
  /** With transactions: the entries that an open one has acknowledged. */
  withheld: Set<string> | undefined;
  /** Called between the list of the ledgers and the count of the backlogs. */
  onCount: ((side: 'a' | 'b') => unknown) | undefined;

  withScalable(sides: string): this {
    this.scalable = sides;
    return this;
  }

  async send(count: number): Promise<this> {
    if (this.replicator === undefined) this.start();
    const { active } = this.a.layout;
    for (let i = 0; i < count; i++) {
      this.sent.push(this.write([i, i + 1], active[i % active.length]));
      if (i % 10 === 0) await this.advance(50);
    }
    await this.advance();
    return this;
  }

  consume(name: string, isDone: (index: number) => boolean): void {
    this.acknowledged.a.set(name, new Set(this.sent.filter((_, index) => isDone(index)).map(entryKey)));
    if (!this.acknowledged.b.has(name)) this.acknowledged.b.set(name, new Set());
  }

  async prepare(options: Partial<CutoverRun['options']> = {}): Promise<CutoverRun> {
    const ports = {
      source: { cluster: 'a', layout: async () => this.a.layout, ends: async () => new Map() },
      destination: { cluster: 'b', cursorsFrom: this.ports().cursors.load },
      compared: { ...this.ports(), destination: this.destination },
      subscriptions: async () => Array.from(this.acknowledged.a.keys(), (name) => ({ name })),
      preparation: this.preparation,
      positions: { source: this.portOf('a'), destination: this.portOf('b'), create: async () => undefined },
    } as unknown as CutoverPorts;
    const { signal } = sharedAbortController();
    const run = new CutoverRun(ports, { clock: this.clock, signal, codecs, sliceEntries: 10_000, ...options });
    await this.finish(run.prepare().then(() => prepareSubscriptions(run)));
    return run;
  }

  /** Checks that each copy is acknowledged if and only if its original is. Returns the number of entries that were read. */
  async cut(run: CutoverRun): Promise<number> {
    [this.destination.entries, this.delivered] = [0, 0];
    const { confirm } = await this.finish(moveSubscriptions(run, await run.ports.subscriptions()));
    this.onCount = undefined;
    await this.advance();
    const { moved } = await this.finish(confirm());
    const originalOf = ({ bytes }: Stored) =>
      entryKey(parseSourcePosition(parseEntry(bytes).metadata.sourcePosition ?? ''));
    for (const { name, transfer } of moved) {
      const done = this.acknowledged.a.get(name) ?? new Set();
      const expected = this.copies().flatMap((copy) => (done.has(originalOf(copy)) ? entryKey(copy.position) : []));
      expect([...(this.acknowledged.b.get(name) ?? [])].sort()).toEqual(expected.sort());
      expect(transfer?.remaining).toBe(2 * (this.sent.length - done.size));
    }
    return this.destination.entries + this.delivered;
  }

  private portOf(side: 'a' | 'b'): TopicPositions | CountedTopic {
    const { cursors, hold } = this.positions(side);
    if (!this.scalable.includes(side)) return { cursors, hold };
    const topic = this[side];
    const backlogOf = (name: string, id: number) =>
      topic.entries(id).filter(({ position }) => !this.acknowledged[side].get(name)?.has(entryKey(position)));
    const bySegment = <T>(of: (id: number) => T) =>
      new Map(Array.from(topic.layout.segments.keys(), (id) => [id, of(id)]));
    return {
      hold,
      ledgers: async () =>
        bySegment((id) =>
          topic
            .entries(id)
            .slice(-1)
            .map(({ position }) => position),
        ),
      backlogs: async () => {
        this.onCount?.(side);
        const names = [...this.acknowledged[side].keys()];
        return new Map(names.map((name) => [name, bySegment((id) => backlogOf(name, id).length)]));
      },
      withBacklog: (name, id, work) => {
        const left = backlogOf(name, id).filter(
          ({ position }) => side === 'b' || !this.withheld?.has(entryKey(position)),
        );
        return work({
          place: name,
          mayWithhold: this.withheld !== undefined,
          hasWithheld: async (count, last) =>
            backlogOf(name, id).filter(({ position }) => position.entryId <= last.entryId).length > count,
          async position() {
            const end = backlogOf(name, id)[0]?.position.entryId ?? Number.POSITIVE_INFINITY;
            return topic.entries(id).findLast(({ position }) => position.entryId < end)?.position;
          },
          next: async () => {
            this.delivered += Math.min(10, left.length);
            return left.splice(0, 10);
          },
        });
      },
    };
  }

  private positions(side: 'a' | 'b'): TopicPositions {
    const positionsIn = (id: number) => this[side].entries(id).map(({ position }) => position);
    const cursorsOf = (all: readonly SourcePosition[]) => {
      const rangesOf = (done: Set<string>) =>
        unionOf(
          [],
          all.flatMap((at, i) => (done.has(entryKey(at)) ? [[all[i - 1], at] as const] : [])),
        );
      return {
        ledgers: all.slice(-1),
        acknowledged: new Map(Array.from(this.acknowledged[side], ([name, done]) => [name, rangesOf(done)])),
      };
    };
    return {
      cursors: async () =>
        new Map(Array.from(this[side].layout.segments.keys(), (id) => [id, cursorsOf(positionsIn(id))])),
      hold: async (name) => ({
        readBatches: async () => undefined,
        close: async () => undefined,
        acknowledge: async (id, { upTo, entries }) => {
          const prefix = positionsIn(id).filter(({ entryId }) => entryId <= (upTo?.entryId ?? -1n));
          for (const at of [...prefix, ...entries.map(({ position }) => position)])
            this.acknowledged[side].get(name)?.add(entryKey(at));
        },
      }),
    };
  }
}
