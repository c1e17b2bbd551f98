/** Tests the judge of the status and the metrics with small histories. Times are in seconds. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { TOPIC } from '../../../scripts/chaos/clusters.js';
import { History, type Sighting } from '../../../scripts/chaos/history.js';
import {
  claimsOfMetrics,
  claimsOfStatus,
  type DirectionClaim,
  joinMetrics,
  type Sample,
} from '../../../scripts/chaos/samples.js';
import { judgeRest, judgeStatus } from '../../../scripts/chaos/status-judge.js';

const CLUSTERS = ['a', 'b'];

/** A message, when it was written, when a reader saw it, and its segment. */
type Stored = readonly [id: string, written: number, seen: number, segmentId?: number];

/** Cluster `a` has had its message `a-1` since second 10, and `a` has all messages of `b` at once. */
function historyOf(onB: readonly Stored[]): History {
  const history = new History();
  const onA: Stored[] = [['a-1', 10, 10], ...onB.filter(([id]) => id.startsWith('b'))];
  for (const [cluster, stored] of Object.entries({ a: onA, b: onB })) {
    for (const [entryId, [id, written, seen, segmentId = 0]] of stored.entries()) {
      const times = { writtenMs: 1_000 * written, atMs: 1_000 * seen };
      const rest = { key: 'k', checksum: 5, replicatedFrom: '', ledgerId: 7, entryId, index: 0 };
      history.add({ type: 'stored', cluster, id, segmentId, ...times, ...rest } satisfies Sighting);
    }
  }
  return history;
}

const PROMPT = historyOf([['a-1', 10, 11]]);
const LOST = historyOf([]);
/** The copy is stored after a message that was written at second 300. */
const LATE = historyOf([
  ['b-1', 300, 300],
  ['a-1', 10, 301],
]);

function sample(at: number, claim: Partial<DirectionClaim>, codes: readonly string[] = [], answered = at): Sample {
  return {
    source: 'the status beside a',
    askedMs: 1_000 * at,
    answeredMs: 1_000 * answered,
    directions: [{ from: 'a', to: 'b', isGreen: false, ...claim }],
    alarms: codes.map((code) => ({ code })),
  };
}

const GREEN = { isGreen: true };
const fault = (kind: string, start: number, end: number) => ({ kind, startMs: 1_000 * start, endMs: 1_000 * end });

describe('judgeStatus', () => {
  it.each<[string, History, Sample, readonly string[]]>([
    ['green after the copy has arrived', PROMPT, sample(200, GREEN), []],
    ['green while a copy is overdue', LATE, sample(200, GREEN), ['greenWhileOverdue']],
    ['green although a message is lost', LOST, sample(200, GREEN), ['greenWhileOverdue']],
    ['green while a copy is on its way', LATE, sample(100, GREEN), []],
    ['not green while a copy is overdue', LATE, sample(200, {}), []],
    ['green for other segments only', LATE, sample(200, { ...GREEN, isPartial: true }), []],
    ['green in an answer that may be from after the arrival', LATE, sample(290, GREEN, [], 305), []],
    ['green while only the reader is slow', historyOf([['a-1', 10, 301]]), sample(200, GREEN), []],
    [
      'green while the later message is in another segment',
      historyOf([
        ['b-1', 300, 300, 0],
        ['a-1', 10, 301, 1],
      ]),
      sample(200, GREEN),
      [],
    ],
    ['complete beyond a missing message', LATE, sample(30, { completeBeforeMs: 20_000 }), ['completeTooEarly']],
    ['complete up to a missing message', LATE, sample(30, { completeBeforeMs: 10_000 }), []],
  ])('a sample that is %s has the expected findings', (_, history, one, kinds) => {
    expect(judgeStatus(history, CLUSTERS, [one], []).findings.map(({ kind }) => kind)).toEqual(kinds);
  });

  it.each([
    ['messagesLost', 'when nothing is lost', PROMPT, [fault('killBroker', 0, 400)], true],
    ['messagesLost', 'when a message is lost', LOST, [], false],
    ['copiesDiffer', 'during a fault', PROMPT, [fault('cutLink', 0, 400)], true],
    ['paused', 'before the first pause', PROMPT, [fault('cutLink', 0, 400), fault('pause', 260, 270)], true],
    ['paused', 'during a pause', PROMPT, [fault('pause', 240, 270)], false],
    ['stalled', 'long after the last fault', PROMPT, [fault('cutLink', 0, 20)], true],
    ['stalled', 'soon after a fault', PROMPT, [fault('cutLink', 0, 200)], false],
    ['lagging', 'without a fault while a message is late', LATE, [], false],
  ])('the problem %s %s is judged correctly, and reported once', (code, _, history, faults, isFalse) => {
    const { findings } = judgeStatus(history, CLUSTERS, [sample(250, {}, [code]), sample(254, {}, [code])], faults);
    expect(findings.map(({ kind }) => kind)).toEqual(isFalse ? ['falseAlarm'] : []);
  });

  it('a finding names the sample and the missing message, and the summary has its age', () => {
    expect(judgeStatus(LATE, CLUSTERS, [sample(200, GREEN), sample(310, GREEN)], [])).toEqual({
      findings: [
        {
          kind: 'greenWhileOverdue',
          text: 'at 00:03:20.000, the status beside a said that a -> b is up to date, but b lacked a-1, which a had at 00:00:10.000',
        },
      ],
      greens: 2,
      oldestUnderGreenMs: 190_000,
    });
  });
});

it('at the end of a run, a problem and each direction that is not green or not reported is a finding', () => {
  const kindsOf = (one: Sample) => judgeRest(one, CLUSTERS).map(({ kind }) => kind);
  expect(kindsOf(sample(0, {}, ['lagging']))).toEqual(['falseAlarm', 'neverGreen', 'neverGreen']);
  expect(kindsOf(sample(0, GREEN))).toEqual(['neverGreen']);
  expect(kindsOf({ ...sample(0, GREEN), mayOmit: true })).toEqual([]);
});

describe('samples', () => {
  it('the status and the metrics of a process give the same claims', () => {
    const place = { topic: TOPIC, from: 'a', to: 'b' };
    const status = {
      lags: [{ ...place, state: 'upToDate', completeBeforeMs: 1_500 }],
      problems: [{ code: 'paused', place }],
    };
    const labels = `topic="${TOPIC}",cluster="a",remote_cluster="b"`;
    const metrics = [
      `isthmus_direction_up_to_date{${labels}} 1`,
      `isthmus_direction_complete_before_timestamp_seconds{${labels}} 1.5`,
      `isthmus_direction_segments_elsewhere{${labels}} 0`,
      `isthmus_problem{code="paused",severity="warning",${labels}} 1`,
      'isthmus_problems{severity="warning"} 1',
    ];
    const claims = {
      directions: [{ from: 'a', to: 'b', isGreen: true, completeBeforeMs: 1_500 }],
      alarms: [{ code: 'paused', from: 'a', to: 'b' }],
    };
    expect(claimsOfStatus(JSON.stringify(status))).toEqual(claims);
    expect(claimsOfMetrics(metrics.join('\n'))).toEqual({
      ...claims,
      directions: [{ ...claims.directions[0], isPartial: false }],
      mayOmit: true,
    });
    const page = readFileSync(new URL('../../../docs/reference/metrics.md', import.meta.url), 'utf8');
    for (const line of metrics) expect(page).toContain(`| \`${line.split('{')[0]}\``);
  });

  it('a process of the previous release claims nothing', () => {
    expect(claimsOfStatus('{"topics":[]}')).toEqual({ directions: [], alarms: [] });
    expect(claimsOfMetrics('isthmus_backlog_entries{topic="t"} 1')).toBeUndefined();
  });

  it('the metrics of all processes are green only if each is green and has no problem', () => {
    const isGreen = (other: Sample) => joinMetrics([sample(1, GREEN), other]).directions[0]?.isGreen;
    expect([sample(2, GREEN), sample(2, {}), sample(2, GREEN, ['stalled'])].map(isGreen)).toEqual([true, false, false]);
  });
});
