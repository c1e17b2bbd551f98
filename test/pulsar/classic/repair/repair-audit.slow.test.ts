/** What the audit of a classic topic does with missing messages, on models of brokers that delete what is acknowledged. */
import { createSupervisor } from 'isthmus';
import { expect, it } from 'vitest';
import { defaultCodecs } from '../../../../src/platform/index.js';
import { supervisedCluster } from '../../../../src/pulsar/adapter/cluster/index.js';
import { copyOf } from '../../../world/broker/entries.js';
import { afterCopies, delivered, lose, REPAIR, said } from '../gaps.js';
import { onStage, pass, type Stage, TOPIC } from '../stage.js';

const DELETING = { retaining: [] };
const CONFIG = { classicTopics: { [TOPIC]: { audit: true } }, defaults: { auditIntervalSeconds: 10 } };
const HOLD = { limitTime: -1, policy: 'producer_request_hold' };
const has = (text: string) => expect.stringContaining(text);
const stored = (stage: Stage) => ['a', 'b'].map((name) => stage.topic(name).ledgers.entries.length);

async function started(stage: Stage) {
  const clusters = ['a', 'b'].map((name) => supervisedCluster(stage.connect(name)));
  const supervisor = createSupervisor({ clusters }, { topics: {}, ...CONFIG, codecs: await defaultCodecs() });
  supervisor.start();
  await pass(40_000);
  return { stop: () => supervisor.stop(), finding: () => supervisor.status().audits[0]?.difference };
}

/** Gives the audit its time, and lets both clusters delete what nothing keeps. */
async function trim(stage: Stage): Promise<void> {
  await pass(40_000);
  for (const name of ['a', 'b']) stage.roll(name);
  await pass(20_000);
}

async function withGap(stage: Stage, count = 3) {
  const audit = await started(stage);
  await stage.write('a', 2);
  await stage.drop(count);
  await stage.write('a', 2);
  await trim(stage);
  return audit;
}

it('missing messages outlast a restart and the deletion of all copies around them, until they are repaired', () =>
  onStage(DELETING, async (stage) => {
    await (await withGap(stage)).stop();
    const { finding } = await started(stage);
    expect([finding(), stored(stage)]).toEqual([has('3 messages missing'), [7, 0]]);
    expect(await said(stage, REPAIR, CONFIG)).toEqual([
      0,
      has('repaired, and now equal: 7 messages compared: 3 messages were missing, 3 messages sent again'),
    ]);
    await trim(stage);
    expect([finding(), stored(stage), delivered(stage, 'b')]).toEqual([undefined, [0, 0], delivered(stage, 'a')]);
  }));

it('the audit keeps the earlier chunks of a message that lacks its last one', () =>
  onStage(DELETING, async (stage) => {
    await (await started(stage)).stop();
    const chunk = (id: number) => ({ chunk: { uuid: 'large', count: 2, id, bytes: 18 } });
    await stage.write('a', 1, 0, chunk(0));
    stage.roll('a');
    await lose(stage, [stage.entry(chunk(1))]);
    await started(stage);
    await trim(stage);
    await stage.call(REPAIR, CONFIG);
    expect(delivered(stage, 'b')).toEqual(['message 1']);
  }));

it('accept-loss gives missing messages up only after a confirmation, and a later loss is reported again', () =>
  onStage(DELETING, async (stage) => {
    const { finding } = await withGap(stage);
    const accept = (flag = '') => said(stage, `accept-loss ${TOPIC}${flag}`, CONFIG);
    expect(await accept(' --dry-run')).toEqual([0, has('would accept: 3 messages missing')]);
    expect(await accept()).toEqual([1, has('not accepted: a still has 3 messages that b lacks')]);
    expect(await accept(' --yes')).toEqual([0, has('accepted: 3 messages missing')]);
    await trim(stage);
    expect([finding(), stored(stage), await accept()]).toEqual([
      undefined,
      [0, 0],
      [0, has('there is no loss to accept')],
    ]);
    await stage.drop(1);
    await pass(30_000);
    expect(finding()).toContain('1 message missing');
  }));

it('missing messages give way to a quota, and verify reports them until the loss is accepted', () =>
  onStage(DELETING, async (stage) => {
    stage.setPolicies('a', { backlogQuota: { ...HOLD, limitSize: 3_000 } });
    const { finding } = await withGap(stage);
    for (let i = 0; i < 40; i++) {
      await stage.write('a', 2);
      expect(stage.topic('a').isOverQuota).toBe(false);
    }
    await trim(stage);
    expect([finding(), stored(stage)]).toEqual([has('3 messages missing'), [0, 0]]);
    await stage.write('a', 1);
    expect(await said(stage, REPAIR, CONFIG)).toEqual([
      1,
      has('a has deleted messages that the audit has found missing'),
    ]);
    expect((await stage.call(`accept-loss ${TOPIC}`, CONFIG)).code).toBe(0);
    expect((await stage.call(`verify ${TOPIC}`, CONFIG)).code).toBe(0);
  }));

it('copies that the replicator brings late fill a gap, and are neither duplicates nor sent again', () =>
  onStage(DELETING, async (stage) => {
    const { finding } = await started(stage);
    const lost = await stage.drop(3);
    await trim(stage);
    for (const entry of lost.slice(0, 2)) stage.topic('b').append(copyOf(entry, 'a', entry.position));
    await trim(stage);
    expect(finding()).toMatch(/^1 message missing;/);
    await stage.call(REPAIR, CONFIG);
    expect(delivered(stage, 'b')).toEqual(delivered(stage, 'a'));
  }));

it('the audit ends its report after a repair whose configuration has only the clusters', () =>
  onStage({}, async (stage) => {
    const { finding } = await withGap(stage);
    await stage.call(REPAIR);
    await pass(30_000);
    expect(finding()).toBeUndefined();
  }));

it.each([
  ['finishes it', false],
  ['sends nothing if the destination has deleted those copies unread', true],
])('after an interrupted repair, the next one %s', (_, isDeleted) =>
  onStage(DELETING, async (stage) => {
    const audit = await withGap(stage, 600);
    if (isDeleted) await audit.stop();
    afterCopies(stage, 5, () => {
      stage.setPolicies('b', { backlogQuota: { ...HOLD, limitSize: 10 } });
      stage.broker('b').unload(stage.topic('b').name);
    });
    expect(await said(stage, REPAIR, CONFIG)).toEqual([1, has('the destination admits no producer')]);
    stage.setPolicies('b', { backlogQuota: { ...HOLD, limitSize: -1 } });
    const before = delivered(stage, 'b');
    const topic = stage.topic('b');
    if (isDeleted) topic.subscriptions.get('isthmus.audit.from-a')?.acknowledgeUpTo(topic.ledgers.last, 'operator');
    await trim(stage);
    expect((await said(stage, REPAIR, CONFIG))[1]).toContain(
      isDeleted ? 'since an earlier repair began' : 'messages sent again',
    );
    expect(delivered(stage, 'b')).toEqual(isDeleted ? before : delivered(stage, 'a'));
  }),
);

it('more gaps than the audit lists singly are repaired, and the messages between them are not sent', () =>
  onStage(DELETING, async (stage) => {
    const { finding } = await started(stage);
    const topic = stage.topic('a');
    for (let i = 0; i < 440; i++) {
      const { position } = topic.append(stage.entry());
      if (i % 2 === 0) topic.subscriptions.get('pulsar.repl.b')?.acknowledge(position, 'operator');
    }
    await trim(stage);
    expect(finding()).toContain('220 messages missing');
    await stage.call(REPAIR, CONFIG);
    await pass(30_000);
    expect([finding(), delivered(stage, 'b')]).toEqual([undefined, delivered(stage, 'a')]);
  }));

it('verify trusts the audit for deleted copies, but not for the messages that were given up', () =>
  onStage({ retaining: ['a'] }, async (stage) => {
    await withGap(stage);
    await stage.call(`accept-loss ${TOPIC} --yes`, CONFIG);
    await pass(20_000);
    await stage.write('a', 4);
    await trim(stage);
    expect(await said(stage, `verify ${TOPIC}`, CONFIG)).toEqual([
      3,
      has('4 messages compared: no difference; not compared: 7'),
    ]);
  }));

it('a gap stays open if a repair finds the replicator before it again', () =>
  onStage({}, async (stage) => {
    const { finding } = await withGap(stage);
    const { name, stored, ledgers } = stage.topic('a');
    stage.block();
    stage.broker('a').unload(name);
    stored.cursors.set('pulsar.repl.b', { markDelete: ledgers.first, later: new Map() });
    expect(await said(stage, REPAIR, CONFIG)).toEqual([3, has('which stands still')]);
    await pass(30_000);
    expect(finding()).toContain('3 messages missing');
  }));
