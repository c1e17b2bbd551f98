/** What the audit of a classic topic reads of the active cluster, on models of brokers that replicate in both directions. */
import { createSupervisor } from 'isthmus';
import { expect, it, vi } from 'vitest';
import { defaultCodecs } from '../../../../src/platform/index.js';
import { supervisedCluster } from '../../../../src/pulsar/adapter/cluster/index.js';
import { copyOf } from '../../../world/broker/entries.js';
import { onStage, pass, type Stage, TOPIC } from '../stage.js';

const OPTIONS = { retaining: [], senders: ['a', 'b'] };

async function started(stage: Stage, audit: true | 'positions') {
  const clusters = ['a', 'b'].map((name) => supervisedCluster(stage.connect(name)));
  const settings = { topics: {}, classicTopics: { [TOPIC]: { audit } }, defaults: { auditIntervalSeconds: 10 } };
  const supervisor = createSupervisor({ clusters }, { ...settings, codecs: await defaultCodecs() });
  supervisor.start();
  await pass(40_000);
  return supervisor;
}

it.each([
  [true, 1.1, undefined],
  ['positions', 0.05, true],
] as const)(
  'with audit: %s, readers get at most %d times the traffic of the active cluster',
  (audit, most, isSampled) =>
    onStage(OPTIONS, async (stage) => {
      const supervisor = await started(stage, audit);
      const { mock } = vi.spyOn(stage.topic('a'), 'dispatch');
      for (let i = 0; i < 20; i++) await stage.write('a', 60);
      await pass(40_000);
      const { audits, problems } = supervisor.status();
      const forward = audits.find(({ from }) => from === 'a');
      expect([problems, forward?.compared, forward?.isSampled]).toEqual([[], 1_200, isSampled]);
      expect(mock.calls.length).toBeGreaterThan(audit === true ? 1_200 : 0);
      expect(mock.calls.length).toBeLessThan(most * 1_200);
    }),
);

it('audit: positions finds a loss and a duplicate, keeps the gap, and a repair closes it', () =>
  onStage(OPTIONS, async (stage) => {
    const supervisor = await started(stage, 'positions');
    const difference = () => supervisor.status().audits.find(({ from }) => from === 'a')?.difference;
    await stage.write('a', 20);
    await stage.drop(2);
    await stage.write('a', 20);
    for (const name of ['a', 'b']) stage.roll(name);
    await pass(70_000);
    expect(difference()).toMatch(/^2 messages missing/);
    const { said } = await stage.call(`verify ${TOPIC} --repair`, {
      classicTopics: { [TOPIC]: { audit: 'positions' } },
    });
    await pass(30_000);
    expect(difference(), said.join('\n')).toBeUndefined();
    const entries = await stage.write('a', 5);
    for (const entry of entries.slice(2, 3)) stage.topic('b').append(copyOf(entry, 'a', entry.position));
    await pass(30_000);
    expect(supervisor.status().audits.find(({ from }) => from === 'a')?.duplicates).toBe(1);
  }));

it('an audit continues with the stored progress when its setting changes to positions', () =>
  onStage(OPTIONS, async (stage) => {
    const full = await started(stage, true);
    await stage.write('a', 10);
    await pass(20_000);
    await full.stop();
    await stage.drop(3);
    await stage.write('a', 10);
    const audit = (await started(stage, 'positions')).status().audits.find(({ from }) => from === 'a');
    expect(audit).toMatchObject({ compared: 23, difference: expect.stringMatching(/^3 messages missing/) });
  }));

it('check prints the price of syncing and the audit for the present traffic', () =>
  onStage({ senders: ['a', 'b'] }, async (stage) => {
    stage.topic('a').subscribe('billing', 'earliest');
    for (let i = 0; i < 65; i++) await stage.write('a', 2);
    const config = (audit: unknown) => ({
      classicTopics: { [TOPIC]: { subscriptions: ['billing'], active: 'a', audit } },
    });
    expect((await stage.call('check', config('positions'))).said).toContainEqual(
      expect.stringMatching(
        /^on the link for each day, if isthmus runs beside b: syncing about .*B, the audit about .*B; Pulsar replicates \d.\d MiB$/,
      ),
    );
    const priceOf = async (audit: unknown) =>
      JSON.parse((await stage.call('check --json', config(audit))).said.join('')).linkPerDay;
    const [full, sampled] = [await priceOf(true), await priceOf('positions')];
    expect(full.auditBytes - sampled.auditBytes).toBeGreaterThan(full.replicationBytes);
    expect(await priceOf(false)).toMatchObject({ auditBytes: 0, syncingBytes: full.syncingBytes });
  }));
