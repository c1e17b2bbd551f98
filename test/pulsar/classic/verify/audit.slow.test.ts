/** The setting `audit` under `classicTopics`, with a supervisor on models of brokers that delete what is acknowledged. */
import { createSupervisor, type SupervisorSettings } from 'isthmus';
import { expect, it, vi } from 'vitest';
import { defaultCodecs } from '../../../../src/platform/index.js';
import { supervisedCluster } from '../../../../src/pulsar/adapter/cluster/index.js';
import { copyOf } from '../../../world/broker/entries.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from '../stage.js';

const DELETING = { retaining: [] };
const settingsOf = (audit: boolean | undefined): SupervisorSettings => ({
  topics: {},
  classicTopics: audit === undefined ? {} : { [`${NAMESPACE}/*`]: { audit } },
  defaults: { auditIntervalSeconds: 10 },
});

async function started(stage: Stage, audit = true, auditIntervalSeconds = 10) {
  const clusters = ['a', 'b'].map((name) => supervisedCluster(stage.connect(name)));
  const supervisor = createSupervisor(
    { clusters },
    { ...settingsOf(audit), defaults: { auditIntervalSeconds }, codecs: await defaultCodecs() },
  );
  supervisor.start();
  await pass(60_000);
  return supervisor;
}

const keepers = (stage: Stage) =>
  ['a', 'b'].flatMap((name) => [...stage.topic(name).subscriptions.keys()].filter((one) => one.includes('.audit.')));
const stored = (stage: Stage) => ['a', 'b'].map((name) => stage.topic(name).ledgers.entries.length);

it('the clusters keep what the audit has not compared, also while it does not run, and delete it afterwards', () =>
  onStage(DELETING, async (stage) => {
    await (await started(stage)).stop();
    expect(keepers(stage)).toEqual(['isthmus.audit.to-b', 'isthmus.audit.from-a']);
    await stage.write('a', 3);
    await stage.drop(2);
    for (const name of ['a', 'b']) stage.roll(name);
    await pass(60_000);
    expect(stored(stage)).toEqual([5, 3]);
    const supervisor = await started(stage);
    const { audits, problems } = supervisor.status();
    const difference = expect.stringMatching(/^2 messages missing; the first is entry/);
    expect(audits).toMatchObject([{ topic: TOPIC, from: 'a', to: 'b', compared: 5, notCompared: 0, difference }]);
    expect(problems.map(({ code }) => code)).toEqual(['copiesDiffer']);
    // The ledger with the missing messages stays for a repair.
    expect(stored(stage)).toEqual([5, 0]);
  }));

it('the audit compares both directions of each partition under traffic, without a gap', () =>
  onStage({ ...DELETING, senders: ['a', 'b'], partitions: 2, settings: { entriesPerLedger: 7 } }, async (stage) => {
    const supervisor = await started(stage);
    for (let i = 0; i < 40; i++) await stage.write(i % 4 === 0 ? 'b' : 'a', 3, i % 3 === 0 ? 1 : 0);
    await pass(30_000);
    const { audits, problems } = supervisor.status();
    expect([
      problems,
      audits.map(({ from, compared, notCompared }) => `${from} ${compared} ${notCompared}`).sort(),
    ]).toEqual([[], ['a 90 0', 'b 30 0']]);
  }));

it('the audit finds messages that are dropped after both clusters have deleted all earlier ones', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await started(stage);
    await stage.write('a', 3);
    await pass(40_000);
    for (const name of ['a', 'b']) stage.roll(name);
    await pass(40_000);
    expect(stored(stage)).toEqual([0, 0]);
    await stage.drop(2);
    await pass(30_000);
    expect(supervisor.status().audits).toMatchObject([
      { compared: 5, difference: expect.stringMatching(/^2 messages missing/) },
    ]);
  }));

it('the audit counts the duplicates of a destination without deduplication, and a missing message is still critical', () =>
  onStage(DELETING, async (stage) => {
    await (await started(stage)).stop();
    const entries = await stage.write('a', 3);
    const repeat = () => entries.map((entry) => stage.topic('b').append(copyOf(entry, 'a', entry.position)));
    repeat();
    let supervisor = await started(stage);
    expect(supervisor.status()).toMatchObject({ problems: [], audits: [{ duplicates: 3 }] });
    await supervisor.stop();
    repeat();
    await stage.drop(1);
    supervisor = await started(stage);
    expect(supervisor.status()).toMatchObject({
      problems: [{ code: 'copiesDiffer', severity: 'critical', cause: expect.stringMatching(/^1 message missing;/) }],
      audits: [{ duplicates: 6 }],
    });
  }));

it('the audit names the partition of a message that is stored twice despite deduplication', () =>
  onStage(DELETING, async (stage) => {
    stage.setPolicies('b', { deduplication: true });
    await (await started(stage)).stop();
    for (const entry of await stage.write('a', 1)) stage.topic('b').append(copyOf(entry, 'a', entry.position));
    expect((await started(stage)).status().audits[0]?.difference).toMatch(/too many.* in partition 0 of a$/);
  }));

it('the audit finds a copy that is stored again later', () =>
  onStage(DELETING, async (stage) => {
    stage.setPolicies('b', { deduplication: true });
    const supervisor = await started(stage);
    const entries = await stage.write('a', 1);
    await pass(30_000);
    for (const entry of entries) stage.topic('b').append(copyOf(entry, 'a', entry.position));
    await pass(30_000);
    expect(supervisor.status().audits[0]?.difference).toMatch(/^1 message too many/);
  }));

it.each([
  ['a', undefined],
  ['b', expect.stringContaining('b was restored')],
])('after a restore of %s, the audit begins again', (cluster, difference) =>
  onStage({}, async (stage) => {
    const supervisor = await started(stage);
    await stage.write('a', 1);
    await pass(30_000);
    // Only the topic goes back, so the audit keeps its progress.
    const { name, stored } = stage.topic(cluster);
    const backup = structuredClone(stored);
    await stage.write('a', 3);
    await pass(30_000);
    stage.broker(cluster).unload(name);
    stage.broker(cluster).disk.topics.set(name, backup);
    const restoredAtMs = Date.now();
    await pass(60_000);
    await stage.write('a', 2);
    await pass(30_000);
    const [audit] = supervisor.status().audits;
    expect([audit?.compared, audit?.difference, audit?.failure]).toEqual([6, difference, undefined]);
    expect(audit?.verifiedSinceMs).toBeGreaterThan(restoredAtMs);
  }),
);

it.each([false, undefined])('the subscriptions are removed when the setting becomes %s', (audit) =>
  onStage(DELETING, async (stage) => {
    const supervisor = await started(stage);
    supervisor.change(settingsOf(audit));
    await pass(60_000);
    expect([keepers(stage), supervisor.status().audits]).toEqual([[], []]);
  }),
);

it('a process removes the subscriptions of an audit that was switched off before it started', () =>
  onStage(DELETING, async (stage) => {
    await (await started(stage)).stop();
    await started(stage, false);
    expect(keepers(stage)).toEqual([]);
  }));

it('an audit whose replicator vanishes says so, keeps the new messages, and finds them missing when it is back', () =>
  onStage(DELETING, async (stage) => {
    await (await started(stage)).stop();
    stage.replicate('a');
    await stage.write('a', 3);
    stage.roll('a');
    const supervisor = await started(stage);
    expect(supervisor.status().audits[0]?.failure).toContain('a has no replicator to b');
    stage.replicate('a', 'b');
    await pass(60_000);
    const [audit] = supervisor.status().audits;
    expect([audit?.failure, audit?.difference]).toEqual([undefined, expect.stringMatching(/^3 messages missing/)]);
  }));

it('copies that were sent before the replicator vanished, and were deleted unread, do not count as missing', () =>
  onStage(DELETING, async (stage) => {
    await (await started(stage)).stop();
    await stage.write('a', 3);
    await pass(5_000);
    stage.replicate('a');
    stage.topic('b').subscriptions.get('isthmus.audit.from-a')?.clear();
    stage.roll('b');
    await pass(5_000);
    expect(stored(stage)).toEqual([3, 0]);
    const supervisor = await started(stage);
    await pass(60_000);
    stage.replicate('a', 'b');
    await pass(60_000);
    const { audits, problems } = supervisor.status();
    expect([audits[0]?.notCompared, problems.map(({ code }) => code)]).toEqual([3, ['auditGaveWay']]);
  }));

it('a ledger that the destination deletes while there is no replicator does not hide the loss', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await started(stage);
    await stage.write('a', 5);
    await pass(30_000);
    stage.replicate('a');
    await stage.write('a', 3);
    await pass(60_000);
    stage.roll('b');
    await pass(60_000);
    expect(stored(stage)).toEqual([8, 0]);
    stage.replicate('a', 'b');
    await pass(60_000);
    expect(supervisor.status().audits[0]?.difference).toMatch(/^3 messages missing/);
  }));

it('end removes the running audit of a direction that is switched off, and leaves the other one', () =>
  onStage({ senders: ['a', 'b'] }, async (stage) => {
    const supervisor = await started(stage);
    stage.replicate('b');
    await stage.write('b', 1);
    await pass(40_000);
    expect(supervisor.status().audits.filter(({ failure }) => failure)).toMatchObject([{ from: 'b' }]);
    await stage.call(`end ${TOPIC}`, { classicTopics: settingsOf(true).classicTopics });
    await pass(60_000);
    expect(keepers(stage)).toEqual(['isthmus.audit.to-b', 'isthmus.audit.from-a']);
    expect(supervisor.status().audits).toMatchObject([{ from: 'a' }]);
  }));

it('check and the audit name a source whose copies lack the position, and nothing is kept for it', () =>
  onStage({ settings: { olderVersion: '3.0.7' } }, async (stage) => {
    const supervisor = await started(stage);
    const lacks = (cluster: string) => expect.stringContaining(`${cluster} runs Pulsar 3.0.7, whose copies lack`);
    expect([supervisor.status().audits[0]?.failure, keepers(stage)]).toEqual([lacks('a'), []]);
    const { findings } = await supervisor.check();
    expect(findings.filter(({ code }) => code === 'classicTopicDiffers')).toMatchObject([
      { severity: 'fault', what: lacks('a') },
      { severity: 'advice', what: lacks('b') },
    ]);
  }));

const HOLD = { limitSize: -1, limitTime: -1, policy: 'producer_request_hold' };
const BY_SIZE = { backlogQuota: { ...HOLD, limitSize: 5_000 } };
const BY_AGE = { ageQuota: { ...HOLD, limitTime: 60 } };
const backlogs = (stage: Stage) => [
  stage.topic('a').subscriptions.get('isthmus.audit.to-b')?.backlog,
  stage.topic('b').subscriptions.get('isthmus.audit.from-a')?.backlog,
];

it('a ledger that the destination deletes while the replicator stands still does not hide a later loss', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await started(stage);
    await stage.write('a', 5);
    stage.block();
    await stage.write('a', 3);
    await pass(60_000);
    stage.roll('b');
    await pass(30_000);
    expect(stored(stage)).toEqual([8, 0]);
    await stage.drop(0);
    await pass(30_000);
    expect(supervisor.status().audits[0]?.difference).toMatch(/^3 messages missing/);
  }));

it('while the replicator stands still, the audit compares and releases what is replicated, and later finds what is dropped', () =>
  onStage(DELETING, async (stage) => {
    await (await started(stage)).stop();
    await stage.write('a', 5);
    stage.block();
    const blockedAtMs = Date.now();
    await stage.write('a', 3);
    const supervisor = await started(stage);
    await stage.write('b', 4);
    stage.roll('b');
    await stage.write('b', 1);
    await pass(30_000);
    const [audit] = supervisor.status().audits;
    expect([audit?.compared, audit?.difference, backlogs(stage)]).toEqual([5, undefined, [3, 0]]);
    expect(audit?.verifiedUpToMs).toBeLessThan(blockedAtMs);
    await stage.drop(0);
    await pass(30_000);
    expect(supervisor.status().audits[0]?.difference).toMatch(/^3 messages missing/);
  }));

it.each([BY_SIZE, BY_AGE])(
  'after a restart, the audit frees a cluster from the quota %j while the other one is down',
  (quota) =>
    onStage(DELETING, async (stage) => {
      await (await started(stage)).stop();
      await stage.write('a', 200);
      stage.roll('a');
      stage.setPolicies('a', quota);
      await pass(90_000);
      expect(stage.topic('a').isOverQuota).toBe(true);
      stage.broker('b').end('killed');
      const supervisor = await started(stage);
      expect(stage.topic('a').isOverQuota).toBe(false);
      const gaveWay = supervisor.status().problems.filter(({ code }) => code === 'auditGaveWay');
      expect(gaveWay).toMatchObject([{ place: { cluster: 'a' }, cause: expect.stringContaining('200 entries') }]);
      const backAtMs = Date.now();
      stage.broker('b').start();
      await pass(120_000);
      const [audit] = supervisor.status().audits;
      expect([audit?.difference, backlogs(stage)]).toEqual([undefined, [0, 0]]);
      expect(audit?.verifiedSinceMs).toBeGreaterThan(backAtMs);
    }),
);

it('the audit compares earlier than its interval if a quota is filling, and so gives nothing up', () =>
  onStage({ ...DELETING, partitions: 2 }, async (stage) => {
    for (const name of ['a', 'b']) stage.setPolicies(name, BY_SIZE);
    const supervisor = await started(stage, true, 300);
    await pass(300_000);
    for (let i = 0; i < 70; i++) {
      await stage.write('a', 1, 1);
      expect(stage.topic('b', 1).isOverQuota).toBe(false);
    }
    await pass(310_000);
    expect(supervisor.status()).toMatchObject({ problems: [], audits: [{ compared: 70 }] });
  }));

it('the audit of an idle topic opens no reader, and its verified time goes on', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await started(stage);
    await stage.write('a', 3);
    await pass(40_000);
    const subscribed = ['a', 'b'].map((name) => vi.spyOn(stage.topic(name).subscriptions, 'set'));
    const idleAtMs = Date.now();
    await pass(60_000);
    expect([subscribed.flatMap(({ mock }) => mock.calls).length, backlogs(stage)]).toEqual([0, [0, 0]]);
    expect(supervisor.status().audits[0]?.verifiedUpToMs).toBeGreaterThan(idleAtMs);
  }));

it('the audit warns of lost messages that look deleted, because the destination has replaced an empty ledger', () =>
  onStage(DELETING, async (stage) => {
    await (await started(stage)).stop();
    stage.broker('b').end('killed');
    stage.broker('b').start();
    await pass(60_000);
    await stage.drop(2);
    await stage.write('a', 1);
    expect((await started(stage)).status().problems).toMatchObject([
      { code: 'auditGaveWay', place: { from: 'a', to: 'b' }, cause: expect.stringContaining('2 in all') },
    ]);
  }));
