/** The retention of today does not say what a cluster has deleted under an earlier one. */
import { createSupervisor } from 'isthmus';
import { expect, it } from 'vitest';
import { defaultCodecs } from '../../../../src/platform/index.js';
import { supervisedCluster } from '../../../../src/pulsar/adapter/cluster/index.js';
import { NAMESPACE, onStage, pass, type Stage } from '../stage.js';

const FOR_EVER = { retention: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } };
const SETTINGS = { classicTopics: { [`${NAMESPACE}/*`]: { audit: true } }, defaults: { auditIntervalSeconds: 10 } };

/** Runs the audit for a minute and a half, in which `a` gets messages. Returns what it then says. */
async function audited(stage: Stage, write: () => Promise<unknown>) {
  const clusters = ['a', 'b'].map((name) => supervisedCluster(stage.connect(name)));
  const supervisor = createSupervisor({ clusters }, { ...SETTINGS, topics: {}, codecs: await defaultCodecs() });
  supervisor.start();
  await pass(60_000);
  await write();
  await pass(30_000);
  const [audit] = supervisor.status().audits;
  await supervisor.stop();
  return audit;
}

async function deleteThenRetain(stage: Stage): Promise<void> {
  stage.roll('b');
  await pass(10_000);
  expect(stage.topic('b').ledgers.entries).toEqual([]);
  stage.setPolicies('b', FOR_EVER);
}

it('copies that were deleted before a retention was raised are no sign of a restore', () =>
  onStage({ retaining: [] }, async (stage) => {
    const before = await audited(stage, () => stage.write('a', 3));
    await deleteThenRetain(stage);
    const audit = await audited(stage, () => stage.write('a', 2));
    expect([audit?.compared, audit?.difference]).toEqual([5, undefined]);
    expect(audit?.verifiedSinceMs).toBe(before?.verifiedSinceMs);
  }));

it('copies that were deleted unread before a retention was raised count as not compared, and not as missing', () =>
  onStage({ retaining: [] }, async (stage) => {
    await audited(stage, async () => undefined);
    await stage.write('a', 3);
    stage.topic('b').subscriptions.get('isthmus.audit.from-a')?.clear();
    await deleteThenRetain(stage);
    const audit = await audited(stage, () => stage.write('a', 2));
    expect([audit?.compared, audit?.notCompared, audit?.difference]).toEqual([2, 3, undefined]);
  }));
