/** The progress line on a terminal. */
import { expect, it } from 'vitest';
import { ProgressLine, type StatusDocument, statusDocument } from '../../../../src/pulsar/cli/status/index.js';
import { problemOf } from '../../../../src/supervisor/core/health/index.js';
import { convergedTopic, divergedTopic, nowMs, replicator, statusView } from './view.js';

const CLEAR = '\r\x1b[K';

function at(afterMs: number, entries = 0): StatusDocument {
  const view = statusView([
    {
      topic: 't',
      clusters: [{ cluster: 'a' }, { cluster: 'b' }],
      directions: [{ from: 'a', status: replicator('b', [], { verbatimEntries: entries }) }],
    },
  ]);
  return statusDocument({ ...view, atMs: nowMs + afterMs });
}

function writtenTo(columns: number) {
  const written: string[] = [];
  return { written, progress: new ProgressLine({ columns, write: (text) => written.push(text) }) };
}

it('the progress line shows the worst problem first, and then the progress', () => {
  const { written, progress } = writtenTo(200);
  const problems = [problemOf({ code: 'clusterUnreachable', place: { cluster: 'west' }, cause: 'no answer' }, nowMs)];
  progress.show(statusDocument({ ...statusView([divergedTopic('orders'), convergedTopic('payments')]), problems }));
  expect(written).toEqual([
    `${CLEAR}1 problem: clusterUnreachable cluster west · 1 of 2 topics converged · 0 entries/s · 1423194 verbatim, 88120 re-batched · backlog 26630`,
  ]);
});

it('the progress line shows the entries per second, measured over at least a second', () => {
  const { written, progress } = writtenTo(80);
  for (const ms of [0, 500, 1_000, 1_250, 2_000]) progress.show(at(ms, 2 * ms));
  expect(written.map((line) => / (\d+) entries\/s/.exec(line)?.[1])).toEqual(['0', '0', '2000', '2000', '2000']);
});

it('the progress line is rewritten within the width of the terminal, and messages appear above it', () => {
  const { written, progress } = writtenTo(30);
  progress.show(at(0));
  progress.log('b: no\x1b[2J\nbroker');
  progress.end();
  const line = `${CLEAR}0 of 1 topic converged · 0 en`;
  expect(written).toEqual([line, `${CLEAR}b: no [2J\nbroker\n`, line, CLEAR]);
});
