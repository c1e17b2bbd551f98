/** The continuous audit, alone and in the supervisor, on clusters in memory. */
import type { SupervisedCluster, SupervisorOptions } from 'isthmus';
import { describe, expect, it } from 'vitest';
import { orAborted, sharedAbortController } from '../../../../src/platform/index.js';
import { formatAuditProgress, parseAuditProgress } from '../../../../src/supervisor/core/comparison/index.js';
import type { AuditPorts } from '../../../../src/supervisor/ports/index.js';
import { Auditor, clearDifferences } from '../../../../src/supervisor/runtime/audit/index.js';
import { loadAudited } from '../../../../src/supervisor/runtime/audit/period.js';
import { codecs } from '../../../support/codecs.js';
import { supervise, TestCluster } from '../supervisor/stage.js';
import { Stage, type Stored } from './stage.js';

const MINUTE = 60_000;

/** Replicates new messages, and lets the source delete all but the last one. Returns the time of that. */
async function deleteUncompared(stage: Stage): Promise<number> {
  stage.writeMany(5);
  await stage.advance();
  stage.trim(stage.a, 0, stage.a.entries(0).length - 1);
  return stage.clock.now();
}

describe('the auditor', () => {
  /** Starts a replicator and an auditor, and waits until the audit has begun. */
  async function audited({ bytesPerSecond = 1e9, intervalMs = 10_000, ports = (given: AuditPorts) => given } = {}) {
    const stage = new Stage();
    const start = (isResponsible = true) =>
      new Auditor(
        {
          ...{ clock: stage.clock, random: { next: () => 0 }, codecs: async () => codecs },
          ...{ ports: async () => ports(stage.ports()), isResponsible: () => isResponsible },
        },
        { intervalMs, bytesPerSecond, ttlMs: 0 },
      );
    stage.start();
    const auditor = start();
    await stage.advance(1);
    return { stage, auditor, start };
  }

  async function removeOne(stage: Stage): Promise<void> {
    stage.writeMany(3);
    await stage.advance();
    stage.remove(stage.copies().at(-2) as Stored);
  }

  it('the audit reads no faster than its rate limit, and says when that is too slow', async () => {
    const { stage, auditor } = await audited({ bytesPerSecond: 20 });
    stage.writeMany(300);
    await stage.advance(11 * MINUTE);
    expect(auditor.state()).toMatchObject({
      compared: 0,
      failure: expect.stringContaining('raise auditBytesPerSecond'),
    });
    auditor.change({ intervalMs: 10_000, bytesPerSecond: 1e6, ttlMs: 0 });
    await stage.advance(MINUTE);
    expect(auditor.state()).toMatchObject({ compared: 300 });
    expect(auditor.state().failure).toBeUndefined();
  });

  it('the audit does not advance while a message is not replicated, and says so after ten minutes', async () => {
    const { stage, auditor } = await audited();
    await stage.stop();
    const writtenAtMs = stage.clock.now();
    stage.write();
    await stage.advance(11 * MINUTE);
    expect(auditor.state().verifiedUpToMs).toBeLessThanOrEqual(writtenAtMs);
    expect(auditor.state().failure).toContain('it waits for the replicator');
  });

  it('an audit that begins is not verified up to a message that was stored while it requested the end', async () => {
    const answer = Promise.withResolvers<void>();
    // The first question belongs to the comparison, and the second one finds the place at which the audit begins.
    let asked = 0;
    const slowEnds = (ports: AuditPorts): AuditPorts => ({
      ...ports,
      source: {
        ...ports.source,
        end: (segment) => ports.source.end(segment).finally(() => (asked++ > 0 ? answer.promise : undefined)),
      },
    });
    const { stage, auditor } = await audited({ ports: slowEnds });
    await stage.advance(100);
    const writtenAtMs = stage.clock.now();
    stage.write();
    await stage.advance(100);
    answer.resolve();
    await stage.advance(1);
    expect(auditor.state().compared).toBe(0);
    expect(auditor.state().verifiedUpToMs).toBeLessThanOrEqual(writtenAtMs);
    await stage.advance(MINUTE);
    expect(auditor.state().compared).toBe(1);
  });

  it('the audit reports a missing message although later ones are not replicated, and compares those afterwards', async () => {
    const { stage, auditor } = await audited({ intervalMs: MINUTE });
    await removeOne(stage);
    await stage.stop();
    stage.writeMany(2);
    await stage.advance(3 * MINUTE);
    const difference = expect.stringMatching(/^1 message missing;/);
    expect(auditor.state()).toMatchObject({ compared: 3, difference });
    stage.start();
    await stage.advance(2 * MINUTE);
    expect(auditor.state()).toMatchObject({ compared: 5, difference });
  });

  it('a new auditor continues from the stored progress, and reads no entry twice', async () => {
    let entries = 0;
    const counting = (ports: AuditPorts): AuditPorts => ({
      ...ports,
      source: {
        ...ports.source,
        async *read(...args) {
          for await (const page of ports.source.read(...args)) {
            entries += page.length;
            yield page;
          }
        },
      },
    });
    const { stage, auditor, start } = await audited({ ports: counting });
    stage.writeMany(5);
    await stage.advance(MINUTE);
    auditor.stop();
    stage.writeMany(7);
    const next = start();
    await stage.advance(MINUTE);
    expect([next.state().compared, entries]).toEqual([12, 12]);
  });

  it('a process that is not responsible compares nothing, and shows what the other one has found', async () => {
    const { stage, auditor, start } = await audited();
    const other = start(false);
    await removeOne(stage);
    await stage.advance(MINUTE);
    auditor.stop();
    stage.writeMany(5);
    await stage.advance(11 * MINUTE);
    expect(other.state()).toMatchObject({
      compared: 3,
      difference: '1 message missing; the first is entry 0:1 in segment 0 of a',
      failure: expect.stringContaining('the process that leads the source cluster has to run it'),
    });
  });

  it('a difference is reported until a repair clears it, and a later one for a day', async () => {
    const { stage, auditor } = await audited({ intervalMs: 60 * MINUTE });
    const { store } = stage.ports();
    const beforeMs = stage.clock.now();
    await removeOne(stage);
    await stage.advance(61 * MINUTE);
    expect(await clearDifferences(store, beforeMs, stage.clock)).toBe(false);
    const stale = (await store.load()) as object;
    const clearing = clearDifferences(store, stage.clock.now(), stage.clock);
    await stage.advance(1);
    // An auditor that has loaded its progress before the repair saves it afterwards.
    await store.save(stale);
    expect(await stage.finish(clearing)).toBe(true);
    await removeOne(stage);
    await stage.stop();
    await stage.advance(24 * 60 * MINUTE);
    expect(auditor.state().difference).toBe('1 message missing; the first is entry 0:4 in segment 0 of a');
    await stage.advance(60 * MINUTE);
    expect(auditor.state().difference).toBeUndefined();
  });

  it.each(['a', 'b'] as const)(
    'if cluster %s deletes messages before their comparison, the verified time begins anew',
    async (name) => {
      const { stage, auditor } = await audited();
      stage.writeMany(5);
      await stage.advance();
      stage.trim(stage[name], 0, 2);
      const deletedAtMs = stage.clock.now();
      await stage.advance(MINUTE);
      expect(auditor.state()).toMatchObject({ compared: 3, notCompared: name === 'b' ? 2 : 0 });
      expect(auditor.state().verifiedSinceMs).toBeGreaterThan(deletedAtMs);
      expect(auditor.state().difference).toBeUndefined();
      if (name === 'b') expect(auditor.state().unverified).toContain('The retention on b is too short');
    },
  );

  it.each([
    ['has compared them', 'equal', () => undefined],
    ['has found one missing', 'cannotTell', (stage: Stage) => stage.remove(stage.copies()[1] as Stored)],
    ['had stopped before', 'cannotTell', (_: Stage, auditor: Auditor) => auditor.stop()],
  ])(
    'if both clusters have deleted the messages of a period and the audit %s, verify says %s',
    async (_, result, act) => {
      const { stage, auditor } = await audited();
      const { clock } = stage;
      const sinceMs = clock.now();
      stage.writeMany(5);
      await stage.advance();
      act(stage, auditor);
      await stage.advance(MINUTE);
      for (const topic of [stage.a, stage.b]) stage.trim(topic, 0);
      const load = () => loadAudited(stage.ports(), { clock, signal: sharedAbortController().signal });
      expect(await stage.verify({}, { sinceMs, loadAudited: load })).toMatchObject({ result, compared: 0 });
    },
  );

  it('deletions between timely comparisons are reported for five minutes of an hour, and each moves the verified time', async () => {
    const { stage, auditor } = await audited();
    stage.writeMany(1);
    await stage.advance(MINUTE);
    stage.trim(stage.a, 0);
    stage.writeMany(1);
    await stage.advance(MINUTE - 1_000);
    expect(auditor.state().unverified).toBeUndefined();
    await stage.advance(2_000);
    const reportedAt: number[] = [];
    for (let minute = 0; minute < 70; minute += 2) {
      const deletedAtMs = await deleteUncompared(stage);
      await stage.advance(2 * MINUTE - 3_000);
      expect(auditor.state().verifiedSinceMs).toBeGreaterThan(deletedAtMs);
      if (auditor.state().unverified?.match(/^a has deleted messages .* retention on a/)) reportedAt.push(minute);
    }
    expect(reportedAt).toEqual([0, 2, 60, 62]);
  });

  it('deletions while the audit was down are reported for an hour', async () => {
    const { stage, auditor, start } = await audited();
    stage.writeMany(1);
    await stage.advance(MINUTE);
    auditor.stop();
    await deleteUncompared(stage);
    await stage.advance(10 * MINUTE);
    const next = start();
    await stage.advance(59 * MINUTE);
    expect(next.state().unverified).toContain('a has deleted messages');
    await stage.advance(3 * MINUTE);
    expect(next.state().unverified).toBeUndefined();
  });

  it('the audit begins anew on a destination that was deleted and created again', async () => {
    const { stage, auditor } = await audited();
    stage.writeMany(5);
    await stage.advance(MINUTE);
    await stage.stop();
    const createdAtMs = stage.clock.now();
    stage.b = stage.newTopic('b');
    stage.start();
    await stage.advance(MINUTE);
    stage.writeMany(2);
    await stage.advance(MINUTE);
    expect(auditor.state()).toMatchObject({ compared: 7, notCompared: 0 });
    expect(auditor.state().verifiedSinceMs).toBeGreaterThanOrEqual(createdAtMs);
    expect(auditor.state().difference).toBeUndefined();
  });

  it.each([
    [{ version: 2 }, 'A later version of isthmus wrote it'],
    [{ version: 1, sinceMs: 'noon' }, 'the progress of the audit: sinceMs is "noon"'],
  ])('progress that cannot be read is reported, and is not overwritten: %j', async (value, failure) => {
    const { stage, auditor } = await audited();
    await stage.ports().store.save(value);
    await stage.advance(MINUTE);
    expect(auditor.state().failure).toContain(failure);
    expect(await stage.ports().store.load()).toEqual(value);
  });

  it('stored progress of version 1 is read and written unchanged', () => {
    const stored = {
      ...{ version: 1, sinceMs: 1, upToMs: 2, compared: 3, notCompared: 4 },
      source: [
        [0, 5, 'end'],
        [1, 6, '7:8'],
      ],
      destination: [[0, 5, 'start', '9:1', '9:2']],
      spans: [['7:0', '7:8']],
      differences: { missing: 1, changed: 0, extra: 0, outOfOrder: 0, unexamined: 0, atMs: 2, example: 'entry 7:1' },
    };
    expect(formatAuditProgress(parseAuditProgress(stored))).toEqual(stored);
  });
});

describe('the audit in the supervisor', () => {
  const TOPIC = 'shop/eu/orders';
  const AUDITED = { directions: [['a', 'b']], audit: true, auditIntervalSeconds: 5 } as const;

  function supervised(settings: SupervisorOptions['defaults'], more: Partial<SupervisedCluster> = {}) {
    const [a, b] = [new TestCluster('a'), new TestCluster('b')];
    const [source, destination] = [a.topic(TOPIC), b.topic(TOPIC)];
    const store = source.auditStore('b');
    a.topicPorts = {
      audit: () => ({
        source: source.audited(),
        destination: destination.audited(),
        cursors: source.cursors('b'),
        store,
      }),
    };
    const running = supervise([a.ports(more), b.ports()], { topics: { [TOPIC]: settings ?? {} } });
    const codes = () => running.supervisor.status().problems.map(({ code }) => code);
    return { ...running, a, destination, store, codes };
  }

  it('a copy that is stored twice becomes a problem, and switching the audit off ends it', async () => {
    const { supervisor, advance, a, destination, codes } = supervised(AUDITED);
    await advance();
    a.write(TOPIC);
    await advance(10_000);
    expect([supervisor.status().audits, codes()]).toMatchObject([
      [{ topic: TOPIC, from: 'a', to: 'b', compared: 1 }],
      [],
    ]);
    const [copy] = destination.entries(0) as [Stored];
    destination.append(0, { head: copy.bytes, payload: new Uint8Array(0) });
    await advance(10_000);
    const cause = '1 message too many; the first is entry 0:0 of a';
    expect(supervisor.status().problems).toMatchObject([{ code: 'copiesDiffer', cause }]);
    supervisor.change({ topics: { [TOPIC]: { ...AUDITED, audit: false } } });
    await advance(10_000);
    expect([supervisor.status().audits, codes()]).toEqual([[], []]);
  });

  it('a process audits only while it leads the source cluster, and not after it has stopped', async () => {
    const lease = Promise.withResolvers<{ term: number }>();
    const lead: SupervisedCluster['lead'] = (signal) => orAborted(lease.promise, signal);
    const { supervisor, advance, store } = supervised(AUDITED, { lead, sharesSegments: true });
    await advance(20_000);
    expect(await store.load()).toBeUndefined();
    lease.resolve({ term: 1 });
    await advance(20_000);
    const stopped = supervisor.stop();
    await advance();
    await stopped;
    const last = await store.load();
    await advance(20_000);
    expect([last, await store.load()]).toEqual([expect.objectContaining({ version: 1 }), last]);
  });

  it('a topic without the port for the audit has a problem that names it', async () => {
    const { supervisor, advance } = supervise([new TestCluster('a').ports(), new TestCluster('b').ports()], {
      topics: { [TOPIC]: AUDITED },
    });
    await advance(2 * MINUTE);
    expect(supervisor.status().problems).toMatchObject([
      { code: 'auditStalled', cause: 'the topic on a has no `audit`' },
    ]);
  });

  it.each([
    [{ audit: 'yes' }, 'audit is "yes": must be true or false'],
    [{ auditIntervalSeconds: 0 }, 'auditIntervalSeconds is 0: must be an integer of 1..86400'],
    [{ auditBytesPerSecond: 0.5 }, 'auditBytesPerSecond is 0.5'],
  ])('the setting %j is refused', (settings, message) => {
    expect(() => supervised(settings as SupervisorOptions['defaults'])).toThrow(message);
  });
});
