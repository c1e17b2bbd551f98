/** The audit of a classic topic before its first comparison. */
import { createSupervisor } from 'isthmus';
import { expect, it } from 'vitest';
import { defaultCodecs } from '../../../../src/platform/index.js';
import { supervisedCluster } from '../../../../src/pulsar/adapter/cluster/index.js';
import { NAMESPACE, onStage, pass, type Stage } from '../stage.js';

async function startAudit(stage: Stage) {
  const clusters = ['a', 'b'].map((one) => supervisedCluster(stage.connect(one)));
  const settings = { topics: {}, classicTopics: { [`${NAMESPACE}/*`]: { audit: true } } };
  const supervisor = createSupervisor(
    { clusters },
    { ...settings, defaults: { auditIntervalSeconds: 10 }, codecs: await defaultCodecs() },
  );
  supervisor.start();
  return supervisor;
}

it('the audit begins again if its source is restored before anything was compared', () =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    const { name, stored } = stage.topic('a');
    const backup = structuredClone(stored);
    await stage.write('a', 3);
    const supervisor = await startAudit(stage);
    while (!stage.topic('a').subscriptions.has('isthmus.audit.to-b')) await pass(500);
    await pass(1_000);
    stage.broker('a').unload(name);
    stage.broker('a').disk.topics.set(name, backup);
    const restoredAtMs = Date.now();
    await pass(60_000);
    await stage.write('a', 2);
    await pass(30_000);
    const [audit] = supervisor.status().audits;
    expect(audit?.failure).toBeUndefined();
    expect(audit?.verifiedSinceMs).toBeGreaterThan(restoredAtMs);
  }));

it('the audit begins again if its source had no entry at the start, and is restored', () =>
  onStage({ retaining: [] }, async (stage) => {
    // A process creates the state topic, which the backup has to contain.
    const first = stage.program('first', { topics: {} });
    await pass(30_000);
    await first.stop();
    await stage.write('a', 1);
    const restore = stage.backUp('a');
    // The ledgers get higher ids than the restored cluster will use.
    for (let ledgers = 0; ledgers < 50; ledgers++) {
      await stage.write('a', 1);
      stage.roll('a');
    }
    await pass(60_000);
    expect(stage.topic('a').ledgers.entries).toEqual([]);
    const supervisor = await startAudit(stage);
    await pass(60_000);
    restore();
    const restoredAtMs = Date.now();
    await pass(60_000);
    await stage.write('a', 2);
    await pass(60_000);
    const [audit] = supervisor.status().audits;
    expect([audit?.compared, audit?.failure, audit?.difference]).toEqual([2, undefined, undefined]);
    expect(audit?.verifiedSinceMs).toBeGreaterThan(restoredAtMs);
  }));
