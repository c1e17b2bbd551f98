/** Tests how processes divide the segments of a direction by the cluster beside which they run. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { LiveMember } from '../../../../src/pulsar/adapter/state/fold.js';
import { ProcessGroup } from '../../../../src/pulsar/adapter/state/members.js';
import { formatValue, parseHeartbeat, parseValue } from '../../../../src/pulsar/adapter/state/records.js';
import { HandClock } from '../../../support/hand-clock.js';

const KEY = 'topic|a>b';
const SEGMENTS = 12;

interface Process {
  /** Null without the setting; undefined for a process that has joined without a placement. */
  readonly near: string | null | undefined;
  readonly isRefused?: boolean;
  readonly silentMs?: number;
}

/** Returns the share that each process computes for itself in the direction from a to b. */
function sharesOf(processes: readonly Process[]): number[] {
  const clock = new HandClock();
  const members = new Map<string, LiveMember>(
    processes.map(({ near, isRefused, silentMs = 0 }, i) => [
      `p${i}`,
      {
        groups: new Set([KEY]),
        refused: new Set(isRefused ? [KEY] : []),
        intervalMs: 5_000,
        heardMs: clock.now() - silentMs,
        ...(near !== undefined && { near }),
      },
    ]),
  );
  return processes.map(({ near }, i) => {
    const placement = near === undefined ? undefined : { from: 'a', to: 'b', nearCluster: near ?? undefined };
    const group = new ProcessGroup(KEY, `p${i}`, clock, () => undefined, placement);
    group.update(members, new Set());
    return group.share(SEGMENTS);
  });
}

describe('the shares of a direction from a to b', () => {
  it.each<[string, Process[], number[]]>([
    ['the process beside the source has all', [{ near: 'a' }, { near: 'b' }, { near: 'c' }], [12, 0, 0]],
    ['two beside the source share them', [{ near: 'a' }, { near: 'a' }, { near: null }], [6, 6, 0]],
    ['the destination comes next', [{ near: 'a', silentMs: 16_000 }, { near: 'b' }, { near: 'c' }], [12, 12, 0]],
    ['a third cluster comes last', [{ near: null }, { near: 'c' }], [12, 0]],
    ['a process alone has all, wherever it runs', [{ near: 'c' }], [12]],
    ['processes without the setting share evenly', [{ near: null }, { near: null }], [6, 6]],
    ['a refused process is replaced, and keeps trying', [{ near: 'a', isRefused: true }, { near: 'c' }], [12, 12]],
    [
      'all share evenly with a process that has no placement',
      [{ near: 'a' }, { near: 'c' }, { near: undefined }],
      [4, 4, 4],
    ],
  ])('%s', (_, processes, shares) => {
    expect(sharesOf(processes)).toEqual(shares);
  });

  it('the processes that the source accepts can always take all segments', async () => {
    const process = fc.record({ near: fc.constantFrom('a', 'b', 'c', null), isRefused: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(process, { maxLength: 7 }), fc.constantFrom('a', 'b', 'c', null), (others, near) => {
        const processes = [...others, { near, isRefused: false }];
        const room = sharesOf(processes).filter((_, i) => !processes[i]?.isRefused);
        expect(room.reduce((a, b) => a + b)).toBeGreaterThanOrEqual(SEGMENTS);
      }),
    );
  });
});

it('a refusal counts after ten seconds without an interruption', () => {
  const clock = new HandClock();
  const group = new ProcessGroup(KEY, 'p', clock, () => undefined);
  const after = (isRefused: boolean, ms: number) => {
    group.noteRefusal(isRefused);
    clock.advance(ms);
    return group.isRefused;
  };
  expect([after(true, 9_000), after(true, 1_000), after(false, 0), after(true, 9_000)]).toEqual([
    false,
    true,
    false,
    false,
  ]);
});

it.each([{}, { near: null }, { near: 'a', refused: [KEY] }])(
  'a heartbeat with %j is read as it was written',
  (more) => {
    const heartbeat = { groups: [KEY], intervalMs: 5_000, ...more };
    expect(parseHeartbeat(parseValue(formatValue(heartbeat)))).toStrictEqual(heartbeat);
  },
);
