import { createLayout } from 'isthmus';
import { expect, it } from 'vitest';
import { HiddenCopies } from '../../../../src/supervisor/runtime/restores/hidden-copies.js';

const at = (entryId: number) => ({ ledgerId: 0n, entryId: BigInt(entryId) });
const LOW = { start: 0, end: 0x7fff };
const HIGH = { start: 0x8000, end: 0xffff };
const HIDDEN = { segmentId: 2, position: at(6), completeTo: at(2), range: HIGH, copy: at(5) };

it.each([
  ['a send within a chunked message has passed its floor', {}, true],
  ['that message is the first of its source', { completeTo: null }, true],
  ['no chunked message is incomplete', { completeTo: undefined }, false],
  ['it is before the chunked message', { copy: at(2) }, false],
  ['the send is before the floor', { position: at(4) }, false],
  ['it is after the floor, so the segment has never shown it', { copy: at(6) }, false],
  ['the floor is for other keys', { range: LOW }, false],
  ['another segment has the floor', { segmentId: 3 }, false],
])('whether a copy is hidden if %s', (_, change, isHidden) => {
  const { segmentId, position, completeTo, range, copy } = { ...HIDDEN, ...change };
  const hidden = new HiddenCopies();
  const heir = createLayout({ segments: 3, nowMs: 1 }).segments.get(2) ?? expect.unreachable();
  hidden.openedHeir(heir, undefined, [{ range: HIGH, watermark: at(5) }]);
  const buffers = { head: new Uint8Array(), payload: new Uint8Array() };
  expect(hidden.hides(segmentId, { position, previous: undefined, completeTo, buffers }, range, copy)).toBe(isHidden);
});
