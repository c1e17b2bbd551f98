/** What `check` says about the effects of replication on a scalable topic, on the simulated Pulsar. */
import { describe, expect, it } from 'vitest';
import { runCommand } from '../../../../sweep/command.js';
import { failRequests } from '../../../../world/stories/command-line.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from '../../../classic/stage.js';

async function check(stage: Stage, topic: string, settings: object = {}): Promise<string> {
  const { exit, lines } = await runCommand(stage, { line: 'check', config: { topics: { [topic]: settings } } });
  expect(exit, lines.join('\n')).toBe(0);
  return lines.join('\n');
}

describe('merges', () => {
  const EVENTS = `${NAMESPACE}/events`;

  it('check says what maxDagDepth is set for', () =>
    onStage({ senders: [] }, async (stage) => {
      for (const { controller } of Object.values(stage.brokers)) controller.create(EVENTS, 1);
      const text = await check(stage, EVENTS, { mergeColdSegments: true });
      expect(text).toContain('sets maxDagDepth to 0 (that stops the merges of the brokers');
    }));

  it.each([
    [true, {}, undefined],
    [true, { keepLowestCap: true }, undefined],
    [true, {}, { mergeMsgRateInThreshold: 0 }],
    [false, { mergeColdSegments: true }, undefined],
    [false, { convergeLayouts: false }, undefined],
    [false, {}, { enabled: false }],
    [false, {}, { maxDagDepth: 0 }],
  ])(
    'it is %s that check says they are switched off, with the settings %j and the policy %j',
    (says, settings, policy) =>
      onStage({ senders: [] }, async (stage) => {
        for (const { controller, disk } of Object.values(stage.brokers)) {
          controller.create(EVENTS, 1);
          Object.assign(disk.scalables.get(EVENTS) ?? {}, { autoScalePolicy: policy });
        }
        const advice = /isthmus switches off the merges.*\n.*set mergeColdSegments/;
        expect(advice.test(await check(stage, EVENTS, settings))).toBe(says);
      }),
  );
});

describe('the retention of an audit', () => {
  const EVENTS = `${NAMESPACE}/events`;
  const ADVICE =
    /^advice: (.*): (.*), and the audit cannot compare.*\n {2}note: set a retention of at least (\d+) min/gm;
  const adviceIn = (text: string) => Array.from(text.matchAll(ADVICE), ([, ...parts]) => parts);
  const minutes = (retentionTimeInMinutes: number) => ({ retentionTimeInMinutes, retentionSizeInMB: -1 });
  const ON_B = `topic ${EVENTS} on cluster b`;

  it.each([
    ['none', undefined, { audit: true }, [[ON_B, 'it has no retention', '2']]],
    [
      'a short one',
      minutes(5),
      { audit: true, auditIntervalSeconds: 600 },
      [[ON_B, 'its retention is only 5 min', '30']],
    ],
    ['enough', minutes(2), { audit: true }, []],
    ['none, and no audit', undefined, {}, []],
  ])('check names the cluster that lacks it, if one has %s', (_, retention, settings, expected) =>
    onStage({ senders: [], retaining: ['a'] }, async (stage) => {
      for (const { controller } of Object.values(stage.brokers)) controller.create(EVENTS, 1);
      if (retention !== undefined) stage.setPolicies('b', { retention });
      expect(adviceIn(await check(stage, EVENTS, settings))).toEqual(expected);
    }),
  );

  it.each([true, false])('it is %s that the plan of a move names it, if that is the value of audit', (audit) =>
    onStage({ senders: [], retaining: [] }, async (stage) => {
      stage.broker('b').deleteTopic(stage.topic('b').name);
      const config = { moves: { [TOPIC]: { from: 'a', to: 'b' } }, defaults: { audit } };
      const { exit, lines } = await runCommand(stage, { line: 'check', config });
      const text = lines.join('\n');
      expect([exit, text.includes('it has no retention, and the audit cannot compare')], text).toEqual([0, audit]);
    }),
  );
});

describe('a topic that Pulsar has migrated in place', () => {
  const WARNING = `advice: topic ${TOPIC} from a to b: its legacy segments have messages`;

  const onMigrated = (messages: number, script: (stage: Stage) => Promise<void>) =>
    onStage({ senders: [], partitions: 2 }, async (stage) => {
      await stage.write('a', messages, 1);
      for (const { controller } of Object.values(stage.brokers)) controller.migrate(TOPIC);
      await script(stage);
    });

  it('check warns of the direction that has a history, until its replication has begun', () =>
    onMigrated(3, async (stage) => {
      const settings = { startAt: 'earliest' } as const;
      expect(await check(stage, TOPIC, settings)).toContain(WARNING);
      expect(await check(stage, TOPIC, settings)).not.toContain('from b to a');
      stage.program('one', { topics: { [TOPIC]: settings } });
      await pass(20_000);
      // The subscription of a drained segment can expire.
      stage.topic('a', 1).unsubscribe('isthmus.b');
      expect(await check(stage, TOPIC)).not.toContain('historyRepeated');
    }));

  it.each([
    ['the legacy segments are empty', 0, {}],
    ['replication starts at the end', 3, { startAt: 'latest' }],
    ['only the other cluster sends', 3, { directions: ['b -> a'] }],
  ])('check does not warn if %s', (_, messages, settings) =>
    onMigrated(messages, async (stage) => expect(await check(stage, TOPIC, settings)).not.toContain('historyRepeated')),
  );

  it('check warns despite startAt if an earlier run has left its subscription', () =>
    onMigrated(3, async (stage) => {
      const { controller, disk } = stage.broker('a');
      controller.subscribe(TOPIC, disk.scalables.get(TOPIC) ?? expect.unreachable(), 'isthmus.b', 'QUEUE');
      expect(await check(stage, TOPIC, { startAt: 'latest' })).toContain('delete the subscription isthmus.b');
    }));

  it('the last line of check says if the legacy segments could not be read', () =>
    onMigrated(3, async (stage) => {
      failRequests(stage.broker('a'), (path) => path.endsWith('partition-1/stats'));
      expect(await check(stage, TOPIC)).toMatch(/ready to replicate, but legacy segments were not checked/);
    }));
});
