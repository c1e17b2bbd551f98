/** What the status, the metrics and the log say while replication is held up. `npm run test:long deploy` adds the alerts. */
import { describe, expect, it } from 'vitest';
import { commandLine, eventLine } from '../../../src/pulsar/cli/commands/run/event-text.js';
import { failsOn } from '../../../src/pulsar/cli/commands/status/status-command.js';
import { jsonLines, textLog } from '../../../src/pulsar/cli/output.js';
import {
  joinStatus,
  readableStatus,
  type StatusDocument,
  statusDocument,
  statusOf,
} from '../../../src/pulsar/cli/status/index.js';
import { suggester } from '../../../src/pulsar/cli/suggest.js';
import { type Condition, type DirectionLag, problemOf } from '../../../src/supervisor/core/health/index.js';
import { HealthWorld } from '../../testing/simulator/health/world.js';
import { INCIDENTS, play, watched } from './health-incidents.js';
import { convergedTopic, statusView } from './status/view.js';

const sample = (scrape: string, name: string) => Number(new RegExp(`^${name}\\{.* (\\S+)$`, 'm').exec(scrape)?.[1]);

it.each(INCIDENTS.map((one) => [one.what, one] as const))(
  'if %s, the problem has its cause, the lag is true, and the log has two lines',
  async (_, incident) => {
    const { world, supervisor, log, scrape, end } = await play(incident, 7);
    const { problems, lags } = supervisor.status();
    expect(problems.map(({ code, cause }) => [code, cause])).toEqual(
      incident.problems.map(([code, , cause]) => [code, expect.stringContaining(cause)]),
    );
    expect(lags.map(({ state }) => state)).toEqual([incident.state]);
    expect(sample(scrape(), 'isthmus_direction_up_to_date')).toBe(0);
    const [oldest] = world.missing();
    if (oldest !== undefined) {
      const errorMs = world.clock.nowMs - oldest.atMs - 1_000 * sample(scrape(), 'isthmus_direction_lag_seconds');
      expect(Math.abs(errorMs)).toBeLessThanOrEqual(20_000);
    }

    end();
    await world.timeline.advance(60_000);
    expect(world.missing()).toEqual([]);
    expect(supervisor.status()).toMatchObject({ problems: [], lags: [{ state: 'upToDate', lagMs: 0, backlog: 0 }] });
    expect(sample(scrape(), 'isthmus_direction_up_to_date')).toBe(1);
    for (const { code, severity } of problems) {
      const level = severity === 'critical' ? 'error' : 'warning';
      expect(log.filter((line) => line.endsWith(code))).toEqual([`${level} ${code}`, `info ${code}`]);
    }
  },
);

it('after a start during a pause, the lag includes the time before the start', async () => {
  const world = new HealthWorld(1, false);
  world.pause();
  world.write(10);
  await world.timeline.advance(3_600_000);
  const { supervisor } = watched(world);
  await world.timeline.advance(10_000);
  expect(supervisor.status().lags).toMatchObject([{ state: 'behind', lagMs: 3_610_000, backlog: 10 }]);
});

it('steady traffic from a producer with a wrong clock, and refusals of 15 s, are no problem', async () => {
  const world = new HealthWorld(1, true);
  const { supervisor, log } = watched(world);
  await world.timeline.advance(10_000);
  for (let second = 0; second < 300; second++) {
    if (second % 60 === 0 || second % 60 === 15) world.set('producerRefused', second % 60 === 0);
    world.write(1, -3_600_000);
    await world.timeline.advance(1_000);
  }
  expect(log).toEqual([]);
  expect(supervisor.status().lags).toMatchObject([{ state: 'upToDate' }]);
});

it.each([
  [undefined, ['stalled'], false],
  ['warning', [], false],
  ['warning', ['paused'], true],
  ['warning', ['stalled'], true],
  ['critical', ['paused'], false],
  ['critical', ['paused', 'stalled'], true],
] as const)('status --fail-on %s with the problems %j fails: %s', (least, codes, fails) => {
  const problems = codes.map((code) => problemOf({ code, place: {}, cause: '' }, 0));
  expect(failsOn(least, { problems })).toBe(fails);
});

it('entries that expire during a pause are a problem, and the status document lists each loss once', async () => {
  const world = new HealthWorld(1, true);
  const all = [watched(world), watched(world)];
  world.write(20);
  await world.timeline.advance(10_000);
  world.pause();
  for (const step of [() => world.write(20), () => world.write(20), () => world.expire(), () => world.pause(false)]) {
    step();
    await world.timeline.advance(1_000);
  }
  await world.timeline.advance(70_000);
  const [one, two] = all.map(({ supervisor }) =>
    statusDocument({ ...statusView([]), ...supervisor.status(), members: [] }),
  );
  const { problems, topics } = JSON.parse(JSON.stringify(one && two && joinStatus(one, two))) as StatusDocument;
  expect(problems?.map(({ code }) => code)).toEqual(['messagesLost']);
  expect(topics[0]?.directions[0]?.losses?.map(({ segmentId }) => segmentId).sort()).toEqual([0, 1]);
});

describe('the log', () => {
  const place = { topic: 'shop/eu/x\n\x1b[2J$(id)', from: 'east', to: 'west' };
  const problem = problemOf({ code: 'paused', place, cause: 'paused', command: ['resume', 'a b'] }, 0);
  const line = eventLine({ type: 'problem', change: 'began', problem }, suggester('my.yaml')) ?? ([''] as const);

  it('a text line has the time, the level, the code and the place, and a name cannot add a line', () => {
    const lines: string[] = [];
    textLog((text) => lines.push(text))(line[0], line[1]);
    expect(lines.map((text) => text.replace(/^\d{4}-\S+Z /, 'TIME '))).toEqual([
      "TIME warning paused shop/eu/x\\u000a\\u001b[2J$(id) east -> west: paused. To do: resume replication; the backlog grows until then: isthmus resume 'a b' --config my.yaml",
    ]);
  });

  it('a JSON line has the place and the sender of a command as fields', () => {
    const lines: string[] = [];
    const { entry } = jsonLines({ log: (text: string) => lines.push(text), error: () => undefined });
    entry?.(line[0], line[1]);
    entry?.(...commandLine({ command: 'reset', ...place, by: 'ana@ops' }));
    expect(lines.map((text) => JSON.parse(text))).toMatchObject([
      { time: expect.stringMatching(/Z$/), level: 'warning', code: 'paused', change: 'began', ...place },
      { level: 'info', code: 'command', by: 'ana@ops', message: expect.stringMatching(/: reset, sent by ana@ops$/) },
    ]);
  });
});

describe('the status of several processes', () => {
  const place = { topic: 'shop/eu/orders', from: 'us-west', to: 'eu-central' };
  const green: DirectionLag = { ...place, state: 'upToDate', lagMs: 0, backlog: 0, completeBeforeMs: 9, elsewhere: [] };
  const of = (process: string, lags: readonly DirectionLag[], ...conditions: Condition[]): StatusDocument => ({
    ...statusDocument({ ...statusView([]), process, members: [] }),
    lags,
    problems: conditions.map((one) => problemOf(one, process.length)),
  });

  it('a direction is up to date only if each of its segments is measured by a process that has answered', () => {
    const [one, two] = [
      of('one', [{ ...green, elsewhere: [1] }]),
      of('two', [{ ...green, completeBeforeMs: 5, elsewhere: [0] }]),
    ];
    expect(joinStatus(one, two).lags).toEqual([{ ...green, completeBeforeMs: 5 }]);
    expect(joinStatus(one).lags).toEqual([{ ...place, state: 'unknown', elsewhere: [1] }]);
    const behind = of('two', [{ ...green, state: 'behind', lagMs: 20_000, elsewhere: [0] }]);
    expect(joinStatus(one, behind).lags).toMatchObject([{ state: 'behind', lagMs: 20_000 }]);
  });

  it('a direction whose process has not answered is unknown, and that process is a problem', () => {
    const status = joinStatus(statusDocument({ ...statusView([convergedTopic(place.topic)]), problems: [], lags: [] }));
    expect(status.lags?.map(({ state }) => state)).toEqual(['unknown', 'unknown']);
    expect(status.problems).toMatchObject([{ code: 'processSilent', place: { process: 'isthmus-2' } }]);
  });

  it('a problem of two processes is listed once, since its earlier beginning, and critical ones come first', () => {
    const paused: Condition = { code: 'paused', place, cause: '' };
    const later = readableStatus({ ...of('later', []), formatVersion: 99 });
    const { problems } = joinStatus(of('three', [], paused), of('one', [], paused), later);
    expect(problems).toMatchObject([{ code: 'newerVersion' }, { code: 'paused', sinceMs: 3 }]);
  });

  it('the status of one topic has the problems of its clusters, but not those of other topics', () => {
    const cluster: Condition = { code: 'clusterUnreachable', place: { cluster: 'us-west' }, cause: '' };
    const status = of('one', [green], cluster, {
      code: 'paused',
      place: { ...place, topic: 'shop/eu/other' },
      cause: '',
    });
    expect(statusOf(place.topic, status)).toMatchObject({ problems: [cluster], lags: [green] });
    expect(statusOf('shop/eu/unknown', status)).toBeUndefined();
  });
});
