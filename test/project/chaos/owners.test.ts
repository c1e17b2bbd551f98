import { expect, it } from 'vitest';
import { type Segment, TOPIC } from '../../../scripts/chaos/clusters.js';
import { type Status, unownedSegments } from '../../../scripts/chaos/owners.js';

type Line = Status['topics'][number]['directions'][number]['segments'][number];

const RUNNING = { segmentId: 0, state: 'running', waitingFor: 'entries', process: 'one' };

it.each<[string, Segment['state'], readonly Line[], number]>([
  ['an active segment with a process', 'ACTIVE', [RUNNING], 0],
  ['a drained segment', 'SEALED', [{ segmentId: 0, state: 'drained' }], 0],
  ['an active segment without a process', 'ACTIVE', [{ segmentId: 0, state: 'waiting' }], 1],
  ['a segment that needs an operator', 'ACTIVE', [{ ...RUNNING, needsOperator: true }], 1],
  ['a sealed segment that is still replicated', 'SEALED', [RUNNING], 1],
  ['a segment that only the broker knows', 'ACTIVE', [], 1],
])('a fault run is at rest only if each segment is owned or drained: %s', (_, state, segments, count) => {
  const status = { topics: [{ topic: TOPIC, directions: [{ from: 'a', to: 'b', segments }] }] };
  const layouts = new Map([
    ['a', [{ segmentId: 0, hashRange: { start: 0, end: 0xffff }, state }]],
    ['b', []],
  ]);
  expect(unownedSegments(status, layouts)).toHaveLength(count);
});
