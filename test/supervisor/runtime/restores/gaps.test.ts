/** Judges a deleted range by the note on the source. */
import { parseSourcePosition } from 'isthmus/core';
import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { RESTORED_REMOTE } from '../../../../src/supervisor/core/replication/index.js';
import { type GapPorts, lossIn } from '../../../../src/supervisor/runtime/restores/gaps.js';
import { withCapabilities } from '../../../../src/supervisor/runtime/source.js';

const [first, from, last, upTo] = ['1:0', '1:1', '1:2', '1:9'].map(parseSourcePosition);

it.each([
  ['is no loss if the cursor has itself passed markers up to the note', last, 'passed'],
  ['may be a loss if the cursor is before the note', from, expect.objectContaining({ cause: RESTORED_REMOTE })],
])('a deleted range after a waiting read %s', async (_, settled, expected) => {
  const notes = { load: async () => [{ segmentId: 0, createdAtMs: 1, first, last }] };
  const ports = {
    source: withCapabilities({ notes } as never),
    clock: systemClock,
    random: () => 0,
  } as unknown as GapPorts;
  const record = { session: 1, createdAtMs: 1, drained: false, skipped: [], checkpoints: new Map() };
  const place = { segmentId: 0, record, from, settled: () => settled, signal: new AbortController().signal };
  expect(upTo && (await lossIn(ports, place, { upTo, held: 'unknown' }, false))).toEqual(expected);
});

it.each([
  ['is no loss if the outage ends while the notes are read', true, 'passed'],
  ['may be a loss if the outage lasts', false, expect.objectContaining({ cause: expect.stringContaining('down') })],
])('a deleted range whose limits cannot be read at first %s', async (_, recovers, expected) => {
  let nowMs = 1_000_000;
  let isDown = true;
  const clock = {
    now: () => nowMs,
    async sleep(ms: number) {
      nowMs += ms;
    },
  };
  const load = async () => {
    isDown = !recovers;
    return [];
  };
  const discardRules = async () => (isDown ? Promise.reject(new Error('down')) : []);
  const ports = {
    source: withCapabilities({ notes: { load }, discardRules } as never),
    clock,
    random: { next: () => 0 },
  } as unknown as GapPorts;
  const record = { session: 1, createdAtMs: 1, drained: false, skipped: [], checkpoints: new Map() };
  const place = { segmentId: 0, record, from, signal: new AbortController().signal };
  expect(upTo && (await lossIn(ports, place, { upTo, held: 'unknown' }, false))).toEqual(expected);
});

it.each([
  [
    'are lost if they are being sent again',
    true,
    undefined,
    expect.objectContaining({ certainty: 'certain', to: upTo }),
  ],
  [
    'are lost if the subscription has passed them since',
    false,
    upTo,
    expect.objectContaining({ certainty: 'certain' }),
  ],
  ['are no loss if replication only begins', false, undefined, undefined],
])('deleted entries at the start of a segment %s', async (_, isResent, position, expected) => {
  const ports = {
    source: withCapabilities({ acknowledged: async () => position } as never),
    clock: systemClock,
  } as GapPorts;
  const record = { session: 1, createdAtMs: 1, drained: false, skipped: [], checkpoints: new Map() };
  const place = { segmentId: 0, record, from: undefined, signal: new AbortController().signal };
  expect(upTo && (await lossIn(ports, place, { upTo, held: 'entries' }, isResent))).toEqual(expected);
});
