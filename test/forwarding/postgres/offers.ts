/** Offers and rows for one database. A record is its own position. */
import type { SpanOffer } from 'isthmus/forwarding';
import { planOf } from '../../../src/forwarding/postgres/plan.js';
import type { Change, Row } from '../../../src/forwarding/postgres/rows.js';

export const HOST = { hashOf: () => 0, positionOf: Number, nowMs: 0 };
export const ONLY_POOL = { index: 0, count: 1 };

export function spanOf(source: string, after: number, upTo: number): SpanOffer<number> {
  const records = Array.from({ length: upTo - after }, (_, i) => after + 1 + i);
  const target = { segmentId: 0, range: { start: 0, end: 0 }, partitions: 1 };
  return { ...target, source, after: `${after}`, upTo: `${upTo}`, isFirst: false, records };
}

export const rowOf = ({ source, state }: Change): Row => ({ source, state, version: '1', seen_at_ms: '0' });

export function rowsAt(positions: Record<string, number>): Row[] {
  const openers = Object.entries(positions).map(([source, at]) => ({ ...spanOf(source, at, at), isFirst: true }));
  return planOf(openers, [], ONLY_POOL, HOST).changes.map(rowOf);
}

export function serverError(code: string, fields: object = {}): Error {
  return Object.assign(new Error(`error ${code}`), { severity: 'ERROR', code }, fields);
}
