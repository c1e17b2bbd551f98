/** What happens to the subscriptions and the findings of an audit that a configuration does not have. */
import { expect, it } from 'vitest';
import { runCommand } from '../../../sweep/command.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from '../stage.js';
import { AUDITED, BOTH_KEEPERS, codesOf, DELETING, keepersOn, settingsOf, started } from './audit-scene.js';

const TYPO = { classicTopics: { [`${NAMESPACE}x/*`]: { audit: true } } };
const WITHOUT_AUDIT = { classicTopics: { [`${NAMESPACE}/*`]: {} } };
const KEPT = ['copiesDiffer', 'auditNotSelected'];

async function withFinding(stage: Stage) {
  const supervisor = await started();
  await stage.write('a', 2);
  await stage.drop(3);
  await stage.write('a', 1);
  await pass(30_000);
  expect(codesOf(supervisor)).toEqual(['copiesDiffer']);
  return supervisor;
}

/** Lets both clusters delete what nothing keeps, repairs the topic, and returns what the command has printed. */
async function repairLater(stage: Stage): Promise<string> {
  for (const name of ['a', 'b']) stage.roll(name);
  await pass(30_000);
  return (await stage.call(`verify ${TOPIC} --repair --yes`, AUDITED)).said.join('\n');
}

it.each([
  ['namespace', TYPO],
  ['topic', { classicTopics: { [`${TOPIC}x`]: { audit: true } } }],
])('a finding and its messages outlast a typo in the %s', (_, file) =>
  onStage(DELETING, async (stage) => {
    const supervisor = await withFinding(stage);
    supervisor.change(settingsOf(file));
    await pass(60_000);
    expect(codesOf(supervisor)).toEqual(expect.arrayContaining(KEPT));
    supervisor.change(settingsOf(AUDITED));
    await pass(1_500);
    expect(codesOf(supervisor)).toContain('copiesDiffer');
    expect(await repairLater(stage)).toContain('3 messages sent again');
    await pass(30_000);
    expect(codesOf(supervisor)).toEqual([]);
  }),
);

it('a process that starts with a typo shows the kept audit, whose subscription still gives way before a quota blocks', () =>
  onStage(DELETING, async (stage) => {
    await (await withFinding(stage)).stop();
    const supervisor = await started(TYPO);
    expect(codesOf(supervisor)).toEqual(expect.arrayContaining(KEPT));
    stage.setPolicies('a', { backlogQuota: { limitSize: 5_000, limitTime: -1, policy: 'producer_request_hold' } });
    await pass(90_000);
    for (let i = 0; i < 70; i++) {
      await stage.write('a', 2);
      expect(stage.topic('a').isOverQuota).toBe(false);
    }
    expect(codesOf(supervisor)).toEqual(expect.arrayContaining([...KEPT, 'auditGaveWay']));
  }));

it('after accept-loss, the process removes the audit that it has kept for a finding', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await withFinding(stage);
    supervisor.change(settingsOf({}));
    await pass(60_000);
    expect([(await stage.call(`accept-loss ${TOPIC}`)).code, codesOf(supervisor)]).toEqual([1, KEPT]);
    expect((await stage.call(`accept-loss ${TOPIC} --yes`)).code).toBe(0);
    await pass(60_000);
    expect([codesOf(supervisor), keepersOn(stage)]).toEqual([[], []]);
  }));

it('end drops a finding only after a confirmation', () =>
  onStage(DELETING, async (stage) => {
    await (await withFinding(stage)).stop();
    const supervisor = await started(WITHOUT_AUDIT);
    const end = async (flags: string) => {
      const { code, said } = await stage.call(`end ${TOPIC}${flags}`, WITHOUT_AUDIT);
      return [code, said.join('\n'), keepersOn(stage)];
    };
    expect(await end(' --dry-run')).toEqual([0, expect.stringContaining('needs a confirmation'), BOTH_KEEPERS]);
    expect(await end('')).toEqual([1, expect.stringMatching(/open finding: 3 messages missing.*--yes/), BOTH_KEEPERS]);
    expect(await end(' --yes')).toEqual([0, expect.stringContaining('removed the subscription'), []]);
    await pass(60_000);
    expect(codesOf(supervisor)).toEqual([]);
  }));

it('end needs no confirmation if a running process removes the audit while the command waits for it', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await started();
    const ending = runCommand(stage, { line: `end ${TOPIC}`, config: WITHOUT_AUDIT });
    await pass(3_000);
    supervisor.change(settingsOf(WITHOUT_AUDIT));
    expect([(await ending).exit, keepersOn(stage)]).toEqual([0, []]);
  }));

it('end needs no confirmation to complete a call that was killed after it had deleted the record', () =>
  onStage(DELETING, async (stage) => {
    await (await started()).stop();
    const command = { line: `end ${TOPIC}`, config: WITHOUT_AUDIT };
    await runCommand(stage, { ...command, endsAt: /^b send audit/ });
    expect(keepersOn(stage)).toEqual(['isthmus.audit.from-a']);
    expect([(await runCommand(stage, command)).exit, keepersOn(stage)]).toEqual([0, []]);
  }));

it('an audit without a finding whose topic is missing from the file at the start stays until the command of its problem runs', () =>
  onStage(DELETING, async (stage) => {
    await (await started()).stop();
    const supervisor = await started({});
    const [problem] = supervisor.status().problems;
    expect([problem?.code, keepersOn(stage)]).toEqual(['auditNotSelected', BOTH_KEEPERS]);
    expect((await stage.call(problem?.command?.join(' ') ?? '')).code).toBe(0);
    await pass(60_000);
    expect([codesOf(supervisor), keepersOn(stage)]).toEqual([[], []]);
  }));

it('an installation with another state namespace leaves the audit alone, and its end asks first', () =>
  onStage(DELETING, async (stage) => {
    await withFinding(stage);
    const stateNamespace = 'geo/second';
    const second = await started(WITHOUT_AUDIT, { stateNamespace });
    expect(second.status().problems).toMatchObject([{ cause: expect.stringContaining('another installation') }]);
    const config = { ...WITHOUT_AUDIT, stateNamespace };
    const { exit, lines } = await runCommand(stage, { line: `end ${TOPIC}`, config });
    expect([exit, lines.join()]).toEqual([1, expect.stringContaining('another installation')]);
    expect(await repairLater(stage)).toContain('3 messages sent again');
  }));

it('a leader without the audit keeps it while another process of the state namespace has it, and removes it afterwards', () =>
  onStage(DELETING, async (stage) => {
    const leader = await started();
    const other = stage.program('other', AUDITED);
    await pass(30_000);
    leader.change(settingsOf(WITHOUT_AUDIT));
    await pass(60_000);
    expect([codesOf(leader), keepersOn(stage)]).toEqual([['auditNotSelected'], BOTH_KEEPERS]);
    await other.stop();
    await pass(60_000);
    expect([codesOf(leader), keepersOn(stage)]).toEqual([[], []]);
  }));

it('an audit is not removed while the cluster with its record is down', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await withFinding(stage);
    stage.broker('b').end('killed');
    supervisor.change(settingsOf(WITHOUT_AUDIT));
    await pass(180_000);
    stage.broker('b').start();
    await pass(120_000);
    expect([codesOf(supervisor), keepersOn(stage)]).toEqual([KEPT, BOTH_KEEPERS]);
  }));
