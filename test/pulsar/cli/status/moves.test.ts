/** How the status shows a move. */
import { createLayout } from 'isthmus';
import { expect, it } from 'vitest';
import {
  joinStatus,
  ProgressLine,
  statusDocument,
  statusText,
  type TopicView,
} from '../../../../src/pulsar/cli/status/index.js';
import type { MoveStatus } from '../../../../src/supervisor/runtime/index.js';
import { classicLayout } from '../../../support/moves.js';
import { convergedTopic, nowMs, replicator, segment, statusView } from './view.js';

const OPEN = { source: classicLayout(3), destination: createLayout({ segments: 1, nowMs }) };

function moved(move: Partial<MoveStatus>, topic = 't/n/a'): TopicView {
  const status = replicator('west', [segment(0, { for: 'entries' }, { backlog: 0 })]);
  const directions = move.source === undefined ? [] : [{ from: 'east', status }];
  return { topic, move: { from: 'east', to: 'west', as: 't/n/b', ...move }, clusters: [], directions };
}

const documentOf = (...topics: readonly TopicView[]) => statusDocument(statusView(topics));

it.each([
  [undefined, 'copying', 'applications use the source'],
  ['fencing', 'fencing', 'a cut-over has stopped its producers'],
  ['done', 'done', 'the cut-over is done, and can be undone'],
  ['terminated', 'terminated', 'the cut-over is done, and the source is terminated'],
] as const)('a move at the stage %s is shown as %s, with the shapes of both topics', (stage, shown, text) => {
  const status = documentOf(moved({ ...OPEN, stage }));
  expect(JSON.parse(JSON.stringify(status.topics))).toMatchObject([
    { move: { as: 't/n/b', stage: shown }, clusters: [] },
  ]);
  expect(statusText(status)).toContain(
    `t/n/a: moves to t/n/b, from 3 partitions to 1 segment; ${text}\n  east -> west`,
  );
});

it('the status of a move that is not open does not claim that applications use the source', () => {
  const status = documentOf(moved({}));
  expect(status.topics[0]?.move?.stage).toBe('unknown');
  expect(statusText(status)).toContain('t/n/a: moves to t/n/b; the move is not running, so its stage is unknown');
});

it('the status of several processes has the stage from one that has the move open', () => {
  const [line] = joinStatus(documentOf(moved({})), documentOf(moved({ ...OPEN, stage: 'done' }))).topics;
  expect(line).toMatchObject({ move: { stage: 'done' }, convergence: { reason: expect.stringContaining('is done') } });
});

it('the status of a move names the phase of its group, and is not done before the group', () => {
  const group = { name: 't/n/*', phase: 'committing' } as const;
  const status = documentOf(moved({ ...OPEN, stage: 'done', group }));
  expect(status.topics[0]?.move?.group).toEqual(group);
  expect(statusText(status)).toContain('1 segment; the cut-over of t/n/* is committing\n');
});

it.each([
  [2, 'isthmus cutover t/n/a0 t/n/a1 --terminate'],
  [30, 'repeat the cut-over with --terminate'],
])('the second line of the status counts %i moves that are not closed, and says how to close them', (length, step) => {
  const done = Array.from({ length }, (_, i) => moved({ ...OPEN, stage: 'done' }, `t/n/a${i}`));
  const others = [
    moved(OPEN, 't/n/copied'),
    moved({ ...OPEN, stage: 'terminated' }, 't/n/closed'),
    moved({ ...OPEN, stage: 'done', group: { name: 't/n/*', phase: 'undoing' } }, 't/n/undone'),
  ];
  const [, line] = statusText(documentOf(...done, ...others), { isShort: true }).split('\n');
  expect(line).toMatch(new RegExp(`^${length} moves are not closed, .*: ${step}$`));
});

it('a replicated topic has no member move', () => {
  expect(documentOf(convergedTopic('t/n/x')).topics[0]).not.toHaveProperty('move');
});

it('the table of many topics shows the stage of a move in place of its layouts', () => {
  const topics = Array.from({ length: 30 }, (_, i) => moved(OPEN, `t/n/a${i}`));
  expect(statusText(documentOf(...topics))).toMatch(/ move: copying .* t\/n\/a0\n/);
});

it.each([
  [[moved(OPEN)], '1 move · 0 entries/s'],
  [[moved({ ...OPEN, stage: 'done' })], '1 move, 1 not closed · 0 entries/s'],
  [[moved(OPEN), convergedTopic('t/n/x')], '1 of 1 topic converged · 1 move · 0 entries/s'],
])('the progress line counts moves apart from replicated topics (%#)', (topics, start) => {
  const written: string[] = [];
  new ProgressLine({ columns: 200, write: (text) => written.push(text) }).show(documentOf(...topics));
  expect(written).toEqual([expect.stringContaining(`\x1b[K${start}`)]);
});
