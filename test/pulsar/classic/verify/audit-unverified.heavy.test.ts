/** The audit of a classic topic reports the messages that the source has deleted before their comparison, and nothing else. */
import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { unverifiedIn } from '../../../../src/pulsar/classic/verify/index.js';
import { verifiedText } from '../../../../src/pulsar/cli/status/overview-text.js';
import { parseAuditProgress } from '../../../../src/supervisor/core/comparison/index.js';
import { changeFindings, openFindings } from '../../../../src/supervisor/runtime/audit/index.js';
import { onStage, pass, type Stage, TOPIC } from '../stage.js';
import { AUDITED, codesOf, DELETING, settingsOf, started } from './audit-scene.js';

/** Drops the backlog of all subscriptions and of the replicator, as a time to live or `clear-backlog` does. */
function clearBacklog(stage: Stage, cluster = 'a'): void {
  const { subscriptions, ledgers } = stage.topic(cluster);
  for (const subscription of subscriptions.values()) subscription.acknowledgeUpTo(ledgers.last, 'operator');
}

async function deleteLedger(stage: Stage): Promise<void> {
  stage.roll('a');
  await pass(5_000);
}

const UNVERIFIED = {
  code: 'messagesNotVerified',
  place: { topic: TOPIC, from: 'a', to: 'b' },
  cause: expect.stringMatching(
    /^a has deleted messages before the audit compared them.* an operator has probably cleared/,
  ),
};

const QUOTA = { limitSize: 5_000, limitTime: -1, policy: 'producer_request_hold' } as const;

/** Each event leaves one sign of the deleted entries, and happens while isthmus is down. */
const EVENTS = {
  async 'an earlier comparison has seen them wait'(stage: Stage) {
    stage.block();
    await stage.write('a', 4);
    await (await started()).stop();
    clearBacklog(stage);
    await deleteLedger(stage);
    await stage.write('a', 1);
  },
  async 'the subscription of the audit was moved into a later ledger'(stage: Stage) {
    stage.block();
    await stage.write('a', 4);
    stage.roll('a');
    await stage.write('a', 1);
    clearBacklog(stage);
    await deleteLedger(stage);
    await stage.write('a', 1);
    stage.topic('a').subscriptions.get('isthmus.audit.to-b')?.clear();
  },
  async 'the emptied topic reports the last of them as its end'(stage: Stage) {
    stage.block();
    await stage.write('a', 4);
    clearBacklog(stage);
    await deleteLedger(stage);
  },
  async 'the destination has their copies'(stage: Stage) {
    await stage.write('a', 4);
    clearBacklog(stage);
    await deleteLedger(stage);
    await stage.write('a', 1);
  },
};

it.each(Object.entries(EVENTS))('the audit reports deleted messages if %s', (_, event) =>
  onStage(DELETING, async (stage) => {
    await stage.write('a', 2);
    await (await started()).stop();
    await event(stage);
    expect((await started()).status().problems).toContainEqual(expect.objectContaining(UNVERIFIED));
  }),
);

it('the audit reports messages that the source deletes while their comparison waits for the replicator', () =>
  onStage(DELETING, async (stage) => {
    await stage.write('a', 2);
    await (await started()).stop();
    stage.block();
    await stage.write('a', 4);
    const subscribed = vi.spyOn(stage.topic('a').subscriptions, 'set');
    const starting = started();
    while (subscribed.mock.calls.length === 0) await pass(100);
    await pass(4_000);
    clearBacklog(stage);
    stage.roll('a');
    stage.topic('a').trim();
    const difference = { code: 'copiesDiffer', cause: expect.stringContaining('an entry that a has deleted') };
    const { problems } = (await starting).status();
    expect(problems.filter(({ code }) => code !== 'replicatorStalled')).toMatchObject([difference, UNVERIFIED]);
  }));

it('the report of deleted messages lasts over a restart, keeps verify from saying equal, and ends with accept-loss', () =>
  onStage(DELETING, async (stage) => {
    await stage.write('a', 2);
    const first = await started();
    const unblock = stage.block();
    await stage.write('a', 4);
    await pass(40_000);
    clearBacklog(stage);
    await deleteLedger(stage);
    unblock();
    await stage.write('a', 1);
    await pass(20 * 60_000);
    await first.stop();
    const second = await started();
    expect([second.status().problems, verifiedText(second.status().audits)]).toMatchObject([
      [UNVERIFIED],
      'incomplete',
    ]);
    const doubted = await stage.call(`verify ${TOPIC}`, AUDITED);
    expect([doubted.code, doubted.said.join()]).toEqual([3, expect.stringMatching(/cannot tell.*a has deleted/)]);
    expect((await stage.call(`verify ${TOPIC} --last 10m`, AUDITED)).said.join()).not.toContain('a has deleted m');
    await stage.call(`accept-loss ${TOPIC} --dry-run`, AUDITED);
    await pass(30_000);
    expect(codesOf(second)).toEqual(['messagesNotVerified']);
    expect((await stage.call(second.status().problems[0]?.command?.join(' ') ?? '', AUDITED)).code).toBe(0);
    await stage.write('a', 1);
    await pass(60_000);
    expect([codesOf(second), (await stage.call(`verify ${TOPIC}`, AUDITED)).code]).toEqual([[], 0]);
  }));

it.each([
  ['dropped by the time to live of 120 s, unless', { messageTTL: 120 }],
  ['given up its backlog in partition 0 to stay below a backlog quota', { backlogQuota: QUOTA }],
])('the report of deleted messages says "%s"', (cause, policies) =>
  onStage(DELETING, async (stage) => {
    stage.setPolicies('a', policies);
    const supervisor = await started();
    // Without the destination, no comparison ends.
    stage.broker('b').end('killed');
    for (let i = 0; i < 70; i++) await stage.write('a', 2);
    await pass(300_000);
    clearBacklog(stage);
    await deleteLedger(stage);
    stage.broker('b').start();
    await pass(180_000);
    const problem = supervisor.status().problems.find(({ code }) => code === 'messagesNotVerified');
    expect(problem?.cause).toContain(cause);
  }),
);

it('the report that the audit has given way outlasts the leases that the leader offers in an outage', () =>
  onStage(DELETING, async (stage) => {
    stage.setPolicies('a', { backlogQuota: QUOTA });
    const supervisor = await started();
    stage.broker('b').end('killed');
    for (let i = 0; i < 70; i++) await stage.write('a', 2);
    await pass(300_000);
    expect(codesOf(supervisor)).toContain('auditGaveWay');
  }));

async function withReport(stage: Stage) {
  await stage.write('a', 2);
  await (await started()).stop();
  await EVENTS['the destination has their copies'](stage);
  return started();
}

it('the report of deleted messages outlasts a file without the topic', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await withReport(stage);
    supervisor.change(settingsOf({}));
    await pass(60_000);
    expect(codesOf(supervisor).sort()).toEqual(['auditNotSelected', 'messagesNotVerified']);
  }));

it('the report of deleted messages outlasts a source that is created again', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await withReport(stage);
    stage.broker('a').deleteTopic(stage.topic('a').name);
    stage.broker('a').createClassic(TOPIC, 0);
    await stage.write('a', 1);
    await pass(60_000);
    expect(codesOf(supervisor)).toEqual(['messagesNotVerified']);
  }));

it('accepting a report of deleted messages leaves a later report open', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await withReport(stage);
    const store = stage.connect('b').classicTopics.auditStore(TOPIC, 'a');
    const shown = await unverifiedIn(store, systemClock);
    await supervisor.stop();
    await EVENTS['the destination has their copies'](stage);
    await (await started()).stop();
    await shown?.accept();
    expect((await unverifiedIn(store, systemClock))?.atMs).toBeGreaterThan(Number(shown?.atMs));
  }));

it('the report of a classic topic does not end by itself', () => {
  const trace = { createdAtMs: 0, witnesses: [] };
  const progress = parseAuditProgress({
    ...{ version: 1, sinceMs: 0, upToMs: 0, compared: 0, notCompared: 0, source: [], destination: [], spans: [] },
    ...{ traces: { source: trace, destination: trace }, unverified: { atMs: 0, cause: 'deleted' } },
  });
  expect(openFindings(progress, 365 * 86_400_000)).toEqual({ unverified: 'deleted' });
});

const BOTH_WAYS = { ...DELETING, senders: ['a', 'b'] };

/** While isthmus is down, `writer` stores messages, and `b` loses them or their copies before the comparison. */
async function clearStandby(stage: Stage, writer: string): Promise<void> {
  await stage.write(writer, 4);
  stage.roll('b');
  await stage.write('a', 1);
  clearBacklog(stage, 'b');
  stage.topic('b').trim();
}

it.each([true, 'positions'] as const)(
  'with audit: %s, a cleared standby that has only had copies gets a warning that ends by itself',
  (audit) =>
    onStage(BOTH_WAYS, async (stage) => {
      const file = { classicTopics: { [TOPIC]: { audit } } };
      const first = await started(file);
      await stage.write('a', 2);
      await pass(40_000);
      await first.stop();
      await clearStandby(stage, 'a');
      const supervisor = await started(file);
      const fromStandby = () => supervisor.status().problems.filter(({ place }) => place.from === 'b');
      expect(fromStandby()).toMatchObject([{ code: 'messagesNotVerified', remedy: expect.stringMatching(/^nothing/) }]);
      expect(fromStandby()[0]).not.toHaveProperty('command');
      const anHourAgoMs = Date.now() - 3_600_000;
      await changeFindings(stage.connect('a').classicTopics.auditStore(TOPIC, 'b'), systemClock, ({ unverified }) => ({
        unverified: unverified && { ...unverified, atMs: anHourAgoMs },
      }));
      // A later failover does not bring the warning back.
      await stage.write('b', 1);
      await pass(100_000);
      expect(fromStandby()).toEqual([]);
      expect((await stage.call(`verify ${TOPIC} --from b --to a`, file)).code).toBe(0);
    }),
);

const NEEDS_OPERATOR = { code: 'messagesNotVerified', command: expect.arrayContaining(['accept-loss']) };

/** Each event loses the first messages of `b` before their comparison. */
const FAILOVERS: readonly (readonly [string, object, (stage: Stage) => Promise<unknown>])[] = [
  ['no sign of them is left', { code: 'messagesNotVerified' }, (stage) => withoutCopies(stage)],
  ['later messages follow', NEEDS_OPERATOR, (stage) => withoutCopies(stage, 1)],
  ['some of them have arrived', NEEDS_OPERATOR, (stage) => clearStandby(stage, 'b')],
];

/** `later` messages are in the next ledger, which the source keeps. */
async function withoutCopies(stage: Stage, later = 0): Promise<void> {
  const topic = stage.topic('b');
  for (let i = 0; i < 4; i++) topic.append(stage.entry());
  stage.roll('b');
  for (let i = 0; i < later; i++) topic.append(stage.entry());
  clearBacklog(stage, 'b');
  topic.trim();
  await pass(5_000);
}

it.each(FAILOVERS)('the first messages after a failover are reported if %s', (_, problem, event) =>
  onStage(BOTH_WAYS, async (stage) => {
    await stage.write('a', 2);
    await (await started()).stop();
    await event(stage);
    const { problems } = (await started()).status();
    const reports = problems.filter(({ code, place }) => code === 'messagesNotVerified' && place.from === 'b');
    expect(reports).toMatchObject([problem]);
  }),
);

it('a healthy topic without a retention stays green over ledger changes, unloads, idle times and restarts', () =>
  onStage({ ...DELETING, senders: ['a', 'b'] }, async (stage) => {
    const unload = (name: string) => stage.broker(name).unload(stage.topic(name).name);
    await stage.write('a', 3);
    await deleteLedger(stage);
    let supervisor = await started();
    let written = 0;
    for (const isDown of [false, true]) {
      for (const change of [(name: string) => stage.roll(name), unload]) {
        await stage.write('a', 2);
        await pass(60_000);
        if (isDown) await supervisor.stop();
        for (const name of ['a', 'b']) change(name);
        await pass(isDown || change !== unload ? 5_000 : 30 * 60_000);
        await stage.write('a', 1);
        if (isDown) supervisor = await started();
        written += 3;
      }
    }
    const { problems, audits } = supervisor.status();
    expect([problems, audits.find(({ from }) => from === 'a')?.compared]).toEqual([[], written]);
  }));

it('the first start of the audit stays green while the source deletes a ledger after each few messages', () =>
  onStage({ ...DELETING, settings: { entriesPerLedger: 2 } }, async (stage) => {
    const writing = setInterval(() => stage.topic('a').append(stage.entry()), 20);
    const starting = started();
    await pass(25_000);
    clearInterval(writing);
    const { problems, audits } = (await starting).status();
    expect([problems, Number(audits[0]?.compared) > 0]).toEqual([[], true]);
  }));

it("the first start of the audit stays green if the source stores and deletes messages just before the audit's subscription exists", () =>
  onStage(DELETING, async (stage) => {
    await stage.write('a', 1);
    const topic = stage.topic('a');
    const subscribe = topic.subscribe.bind(topic);
    vi.spyOn(topic, 'subscribe').mockImplementation((name, at) => {
      if (name.includes('.audit.') && !topic.subscriptions.has(name)) {
        for (let i = 0; i < 3; i++) topic.append(stage.entry());
        stage.roll('a');
      }
      return subscribe(name, at);
    });
    const supervisor = await started();
    await stage.write('a', 1);
    await pass(30_000);
    const { problems, audits } = supervisor.status();
    expect([problems, audits[0]?.compared]).toEqual([[], 1]);
  }));
