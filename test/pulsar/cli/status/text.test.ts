/** The text of `isthmus status`. */
import { describe, expect, it } from 'vitest';
import { statusDocument, statusOf, statusText } from '../../../../src/pulsar/cli/status/index.js';
import { suggester } from '../../../../src/pulsar/cli/suggest.js';
import { VERSION } from '../../../../src/pulsar/cli/version.js';
import { problemOf } from '../../../../src/supervisor/core/health/index.js';
import { fiftyClassicTopics, HELD, measured, thousandTopics } from './fleet.js';
import { convergedTopic, divergedTopic, nowMs, statusView } from './view.js';

describe('with few topics', () => {
  const topics = ['orders', 'rest'].map((name) => divergedTopic(`public/default/${name}`));
  const where = 'topic public/default/later on cluster b';
  const obstacles = [
    { step: 'createTopic', place: {}, severity: 'fault', where, what: 'it does not exist', remedy: 'create it' },
  ] as const;
  const status = statusDocument({ ...measured(topics), obstacles });
  const textFor = (topic: string) => statusText(statusOf(topic, status) ?? expect.unreachable(), { isDetailed: true });

  it('the status says which segments lag and why, and which process does not answer', () => {
    const [summary, , processes, orders] = statusText(status).split('\n\n');
    expect(summary).toBe('no problems; 4 directions: 4 behind');
    expect(processes).toBe(`\
process isthmus-1 has been running for 2 h 3 min (isthmus ${VERSION})
process isthmus-2 does not answer, so what it replicates is not shown`);
    expect(orders).toBe(`\
public/default/orders: the layouts differ on 2 ranges
  us-west -> eu-central  lags 1 min 35 s, 22,651 entries left
    segment 0: 18,204 entries left, lags 1 min 35 s, waits for results from the remote, replicated by isthmus-1
    segment 3: waits for the claim: another process may have the segment
    segment 4: 960 entries left, waits for its parents to drain, replicated by isthmus-1
    segment 5: 1,177 entries left, waits for its parents to drain, replicated by isthmus-1
    segment 6: 2,310 entries left, waits for the slow-path budget, replicated by isthmus-1
  eu-central -> us-west  lags 1 min 35 s, 3,979 entries left
    segment 1: 77 entries left, waits for the rate limit, replicated by isthmus-1
    segment 2: 3,902 entries left, waits for an operator: held: the batch is encrypted and does not fit as it is, replicated by isthmus-1
      to do: the entry waits until the segments fit or until it expires. To skip it: isthmus skip public/default/orders 2 --cluster eu-central --to us-west
    segment 3: waits for the claim: another process may have the segment
  us-west: the layout could not be changed: split of segment 2: the role may not change the layout (403)
  us-west: maxSegments is 64 here and 32 on eu-central: give both clusters the same limit
  eu-central: its layout may not be changed: unauthorized (403)`);
  });

  it('the status shows what a failover would miss, repeat and skip, or why this is unknown', () => {
    const directions = { from: 'a', to: 'b' };
    const subscriptions = [
      { ...directions, subscription: 'billing', misses: 1, recoveryPointMs: 4_000, repeats: 1_214, skips: 0 },
      { ...directions, subscription: 'audit', failure: 'a: no answer' },
    ];
    const view = statusView([
      {
        ...divergedTopic('public/default/orders'),
        subscriptions,
        listedSubscriptions: ['billing', 'audit', 'nightly'],
      },
    ]);
    expect(statusText(statusDocument(view))).toContain(`
  subscription billing (active: a): a failover to b would miss 1 message (recovery point 4 s), repeat 1,214 and skip 0
  subscription audit (active: a): a failover to b would miss an unknown number of messages, repeat an unknown number and skip an unknown number
    not up to date: a: no answer
  subscription nightly: not synced until its active cluster is known
`);
  });

  it('the status of a single topic lists all segments, or explains why the topic is not replicated yet', () => {
    expect(textFor('public/default/rest')).not.toContain('orders');
    expect(textFor('public/default/rest')).toContain('segment 2: drained');
    expect(textFor('public/default/later')).toContain(`\n\n${where}: it does not exist\n    to do: create it\n`);
    expect(statusOf('public/default/none', status)).toBeUndefined();
  });

  it('a direction is up to date only by its measured lag, and one that has not started is shown too', () => {
    const common = { topic: 't/n/x', elsewhere: [] };
    const lags = [
      { ...common, from: 'us-west', to: 'eu-central', state: 'upToDate', lagMs: 900, backlog: 3 },
      { ...common, from: 'eu-central', to: 'us-west', state: 'unknown', lagMs: 0 },
      { ...common, from: 'us-west', to: 'south', state: 'unknown', lagMs: 70_000 },
    ] as const;
    const audits = [{ ...lags[0], verifiedUpToMs: nowMs }];
    expect(statusText(statusDocument({ ...measured([convergedTopic('t/n/x')]), lags, audits }))).toContain(`
t/n/x: the layouts are equal
  us-west -> eu-central  up to date, 3 entries left
    verified up to: 2027-01-15T08:00:00Z
  eu-central -> us-west  lag unknown, 0 entries left
  us-west -> south       not started, lags at least 1 min 10 s, backlog unknown`);
    const sampled = audits.map((audit) => ({ ...audit, isSampled: true as const }));
    const text = statusText(statusDocument({ ...measured([convergedTopic('t/n/x')]), lags, audits: sampled }));
    expect(text).toContain('verified up to: 2027-01-15T08:00:00Z (contents sampled)');
  });
});

describe('with a thousand topics', () => {
  const status = statusDocument(thousandTopics());

  it('the short status fits on one screen, with the stuck topic and its command at the top', () => {
    const lines = statusText(status, { isShort: true, suggest: suggester('my file') }).split('\n');
    expect(lines.length).toBeLessThan(24);
    expect(lines.slice(0, 4)).toEqual([
      '1 problem, 1 critical; 2,000 directions: 6 behind, 2 lag unknown, 1,992 up to date',
      '',
      'shop/eu/orders-777 eu-central -> us-west, segment 2: the batch is encrypted and does not fit as it is',
      '    critical, entryHeld, for 1 min 35 s',
    ]);
    expect(lines[4]).toMatch(
      /: isthmus skip shop\/eu\/orders-777 2 --cluster eu-central --to us-west --config 'my file'$/,
    );
    expect(lines.slice(8, -1).join('\n')).toBe(`\
STATE        LAG         BACKLOG  LAYOUTS  TOPIC
entryHeld    1 min 35 s  26,630   differ   shop/eu/orders-777
behind       55 s        16,240   equal    shop/eu/orders-900
behind       16 s        862      equal    shop/eu/orders-500
lag unknown  -           0        equal    shop/eu/orders-300`);
    expect(lines.at(-1)).toBe("996 topics up to date. To list everything: isthmus status --all --config 'my file'");
  });

  it('the full status has a row for each topic', () => {
    expect(statusText(status).match(/ {2}shop\/eu\/orders-\d+$/gm)).toHaveLength(1_000);
  });

  it('the short status counts the further problems of a code, so that those of other codes stay visible', () => {
    const stalled = status.topics.map(({ topic }) =>
      problemOf({ code: 'stalled', place: { topic }, cause: '?' }, nowMs),
    );
    const text = statusText({ ...status, problems: [...stalled, HELD] }, { isShort: true });
    expect(text).toMatch(/^and 998 more problems stalled\n\nshop\/eu\/orders-777 eu-central/m);
  });
});

it('the short status of classic topics has only their columns, the worst first, and one line for the healthy ones', () => {
  const parts = statusText(statusDocument(fiftyClassicTopics()), { isShort: true }).split('\n\n');
  expect(parts[0]).toBe('1 problem, 1 critical; 50 directions: 1 behind, 49 up to date; 48 of 50 subscriptions synced');
  expect(parts.at(-1)).toBe(`\
a failover of 50 subscriptions from east to west would miss about 12,400 messages (recovery point 1 min 35 s), repeat 150 and skip an unknown number
STATE              LAG         BACKLOG  ACTIVE  STANDBY  MISS     RPO         REPEAT  SKIP  TOPIC
replicatorStalled  1 min 35 s  1,240    east    mirror   ~12,400  1 min 35 s  3       0     shop/eu/orders-7
at risk            0 s         0        east    mirror   0        0 s         3       100   shop/eu/orders-31
not checked        0 s         0        east    mirror   0        0 s         3       ?     shop/eu/orders-40
47 topics up to date. To list everything: isthmus status --all`);
});
