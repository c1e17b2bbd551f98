import type { SourcePosition } from '../../../../src/modules/entry/index.js';
import { comparePositions, isSameEntry } from '../../../../src/modules/entry/index.js';
import type { SegmentEvent, SegmentNotice } from '../../../../src/supervisor/core/replication/index.js';
import type { CursorRecord, SendResult } from '../../../../src/supervisor/ports/index.js';

/** The test's own record of stored and skipped entries, used to verify that the replicator settles no entry too early. */
export class Accounts {
  private readonly entries: SourcePosition[] = [];
  private readonly stored: SourcePosition[];
  private upTo: SourcePosition | undefined;

  constructor({ settled, skipped }: CursorRecord) {
    this.upTo = settled;
    this.stored = [...skipped];
  }

  read(entries: readonly { readonly position: SourcePosition }[]): void {
    this.entries.push(...entries.map(({ position }) => position));
  }

  answered(position: SourcePosition | undefined, { type }: SendResult): void {
    if (position === undefined) return;
    if (type === 'stored' || type === 'duplicate' || type === 'partial') this.stored.push(position);
  }

  note(event: SegmentEvent): void {
    const said = event.type === 'recovered' ? event.recovery : event;
    if (said.type === 'start') this.reach(said.acknowledged);
    if (said.type === 'opened' || said.type === 'watermark') this.reach(said.watermark);
    if (said.type === 'opened' || said.type === 'copies') {
      this.stored.push(...(said.copies ?? []).map(({ position }) => position));
    }
  }

  noticed(notice: SegmentNotice): void {
    if (notice.type === 'skipped') this.stored.push(notice.position);
    if (notice.type === 'lostAtSource') this.stored.push(notice.to);
  }

  private reach(position: SourcePosition | undefined): void {
    if (isAfter(position, this.upTo)) this.upTo = position;
  }

  /** Returns the entries that were settled too early: they were not reported as stored, or still have a send in flight. */
  ahead(
    settled: SourcePosition | undefined,
    wires: Iterable<{ readonly out: readonly SourcePosition[] }>,
  ): SourcePosition[] {
    const out = [...wires].flatMap((wire) => wire.out);
    const has = (list: readonly SourcePosition[], at: SourcePosition) => list.some((other) => isSameEntry(other, at));
    const passed = this.entries.filter((at) => !isAfter(at, settled) && isAfter(at, this.upTo));
    return passed.filter((at) => !has(this.stored, at) || has(out, at));
  }
}

/** True when the first position comes after the second. Every position comes after `undefined`. */
export function isAfter(a: SourcePosition | undefined, b: SourcePosition | undefined): boolean {
  return a !== undefined && (b === undefined || comparePositions(a, b) > 0);
}
