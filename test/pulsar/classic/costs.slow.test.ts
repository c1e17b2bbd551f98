/** What `verify` costs a cluster, what `check` says about the costs of a running program, and what `end` removes. */
import { createSupervisor } from 'isthmus';
import { describe, expect, it, vi } from 'vitest';
import { defaultCodecs } from '../../../src/platform/index.js';
import { supervisedCluster } from '../../../src/pulsar/adapter/cluster/index.js';
import { parseCall } from '../../../src/pulsar/cli/arguments.js';
import { readEntry, writeEntry } from '../../world/broker/entries.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from './stage.js';

const CLASSIC = { classicTopics: { [TOPIC]: { audit: true, subscriptions: ['billing'] } } };
const RATE = { dispatchRate: { dispatchThrottlingRateInMsg: 500, ratePeriodInSecond: 1 } };

async function supervisorOf(stage: Stage) {
  const clusters = ['a', 'b'].map((name) => supervisedCluster(stage.connect(name)));
  return createSupervisor({ clusters }, { topics: {}, ...CLASSIC, codecs: await defaultCodecs() });
}

describe('verify', () => {
  const verified = async (stage: Stage, flags = '') =>
    (await stage.call(`verify ${TOPIC}${flags}`)).said.filter((line) => !line.endsWith('--repair')).at(-2);

  async function writeHistory(stage: Stage): Promise<void> {
    await stage.write('a', 200);
    for (const name of ['a', 'b']) stage.roll(name);
    await pass(70_000);
  }

  it('--last reads no ledger that was closed before its time', () =>
    onStage({}, async (stage) => {
      await writeHistory(stage);
      expect(await verified(stage, ' --last 1m')).toMatch(/equal: 0 messages compared: no difference$/);
      await stage.write('a', 3);
      await stage.drop(2);
      const reads = ['a', 'b'].map((name) => vi.spyOn(stage.topic(name), 'dispatch'));
      expect(await verified(stage, ' --last 1m')).toMatch(/5 messages compared: 2 messages missing$/);
      expect(reads.flatMap(({ mock }) => mock.calls).length).toBeLessThan(30);
    }));

  it('--last finds a copy that is before its start on the destination, because the clock of the producer is ahead', () =>
    onStage({}, async (stage) => {
      await stage.write('a', 2, 0, { publishedAtMs: Date.now() + 600_000 });
      stage.roll('b');
      await pass(70_000);
      await stage.write('a', 1);
      expect(await verified(stage, ' --last 1m')).toMatch(/equal: 3 messages compared/);
    }));

  it('--last reports missing messages at the very start of its time', () =>
    onStage({ settings: { hasTokens: true } }, async (stage) => {
      await writeHistory(stage);
      await stage.drop(2);
      expect(await verified(stage, ' --last 1m')).toMatch(/2 messages missing$/);
    }));

  /** The second role may not read the rate, so it has to find it. */
  it.each([
    [{ hasTokens: false }, 0],
    [{ hasTokens: true }, 2_000],
  ])('with %j, the broker holds deliveries back for at most %i virtual ms during verify', (settings, most) =>
    onStage({ settings }, async (stage) => {
      const topic = stage.topic('a');
      const message = { key: 'key', payload: 'old' };
      const messages = [message, ...Array.from({ length: 49 }, () => message)] as const;
      for (let sequenceId = 0; sequenceId < 6_000; sequenceId += 50)
        topic.append(
          readEntry(writeEntry({ producerName: 'app', sequenceId, publishedAtMs: Date.now() }, messages, true)),
        );
      await pass();
      stage.setPolicies('a', RATE);
      /** By the end of each period in which the rate is used up: for how long. */
      const exhausted = new Map<number, number>();
      const dispatch = topic.dispatch.bind(topic);
      topic.dispatch = (entry) => {
        const waitMs = dispatch(entry);
        if (!exhausted.get(Date.now() + waitMs)) exhausted.set(Date.now() + waitMs, waitMs);
        return waitMs;
      };
      expect(await verified(stage)).toMatch(/equal: 6,000 messages compared/);
      expect([...exhausted.values()].reduce((sum, ms) => sum + ms, 0)).toBeLessThanOrEqual(most);
    }),
  );

  it('does not take late packets for a dispatch rate that it may not read', () =>
    onStage({ settings: { hasTokens: true } }, async (stage) => {
      await stage.write('a', 6_000);
      // One packet in 50 takes up to ten times as long.
      for (const name of ['a', 'b']) stage.network.route('test', name).latencyMs = 40;
      // At the lowest pace, the comparison needs two virtual minutes.
      expect(await Promise.race([verified(stage), pass(45_000)])).toMatch(/equal: 6,000 messages compared/);
    }));

  it('--rate holds the reads back, and must be a size', () =>
    onStage({}, async (stage) => {
      await stage.write('a', 100);
      const verifying = verified(stage, ' --rate 100');
      expect(await Promise.race([verifying, pass(30_000)])).toBeUndefined();
      expect(await verifying).toMatch(/equal: 100 messages compared/);
      expect(() => parseCall(['verify', TOPIC, '--rate', '0'])).toThrow('--rate 0: a size such as');
    }));

  it('verify slows down for brokers that answer with status 429, and succeeds', () =>
    onStage({ partitions: 30 }, async (stage) => {
      await stage.write('a', 2, 7);
      stage.broker('a').maxRequestsPerSecond = 10;
      const admits = vi.spyOn(stage.broker('a'), 'admitsRequest');
      expect(await verified(stage)).toMatch(/equal: 2 messages compared/);
      const { results } = admits.mock;
      expect(results.filter(({ value }) => !value).length).toBeLessThan(results.length / 3);
    }));
});

it('check names the time until a quota is full, and a dispatch rate that consumers would share', () =>
  onStage({}, async (stage) => {
    const supervisor = await supervisorOf(stage);
    const advice = async () =>
      (await supervisor.check()).findings.flatMap(({ code, place, what }) =>
        code === 'policyLimits' ? `${place.cluster}: ${what}` : [],
      );
    expect(await advice()).toEqual([]);
    const quota = {
      limitSize: stage.entry().bytes.length * 3_600 * 6,
      limitTime: 600,
      policy: 'producer_request_hold',
    };
    stage.setPolicies('a', { ...RATE, backlogQuota: quota });
    stage.setPolicies('b', { ageQuota: quota });
    for (let i = 0; i < 65; i++) await stage.write('a', 2);
    expect(await advice()).toEqual([
      expect.stringMatching(/^a: while isthmus is down, .* in about 5 h at the present traffic/),
      'a: consumers share a dispatch rate of 500 messages/s with the audit and syncing acknowledgements; producers write 1 messages/s now',
      expect.stringMatching(/^b: while isthmus is down, .* by age, after 10 min/),
    ]);
  }));

describe('end', () => {
  const ALL = ['a billing', 'a isthmus.audit.to-b', 'b billing', 'b isthmus.audit.from-a'];
  const left = (stage: Stage) =>
    ['a', 'b']
      .flatMap((cluster) => stage.topic(cluster).durable.map(({ name }) => `${cluster} ${name}`))
      .filter((name) => !name.includes('pulsar.repl'))
      .sort();
  const ended = async (stage: Stage, words: string, config = {}) => [
    (await stage.call(`end ${words}`, config)).code,
    left(stage),
  ];
  const afterRun = (script: (stage: Stage) => Promise<void>) =>
    onStage({ partitions: 2 }, async (stage) => {
      for (const partition of [0, 1]) stage.topic('a', partition).subscribe('billing', 'earliest');
      await stage.write('a', 3);
      const supervisor = await supervisorOf(stage);
      supervisor.start();
      await pass(60_000);
      await supervisor.stop();
      await script(stage);
    });

  it('end removes the subscriptions of the audit and the unused mirrors, each when it is no longer configured', () =>
    afterRun(async (stage) => {
      expect(await ended(stage, TOPIC, CLASSIC)).toEqual([1, ALL]);
      expect(await ended(stage, `${TOPIC} --dry-run`)).toEqual([0, ALL]);
      const followed = { classicTopics: { [TOPIC]: { subscriptions: ['billing'] } } };
      expect(await ended(stage, '--all', followed)).toEqual([0, ['a billing', 'b billing']]);
      expect(await ended(stage, `${NAMESPACE}/*`)).toEqual([0, ['a billing']]);
    }));

  it('end keeps a mirror whose active cluster is lost or does not answer', () =>
    afterRun(async (stage) => {
      expect(await ended(stage, `${TOPIC} --lost a --yes`)).toEqual([0, ALL.slice(0, 3)]);
      stage.broker('a').end('killed');
      expect((await stage.call(`end ${TOPIC} --yes`)).code).toBe(1);
      expect(stage.topic('b').subscriptions.has('billing')).toBe(true);
    }));

  it('end keeps a mirror that has delivered messages, and asks if an unload has erased that trace', () =>
    afterRun(async (stage) => {
      const mirror = stage.topic('b').subscriptions.get('billing');
      if (mirror !== undefined) mirror.counted.messagesOut = 2;
      expect((await stage.call(`end ${TOPIC} --dry-run`)).said).toContainEqual(
        expect.stringMatching(
          /billing stays on b, because consumers have used it. Its backlog grows unless they go on$/,
        ),
      );
      stage.broker('b').unload(stage.topic('b').name);
      expect(await ended(stage, TOPIC)).toEqual([1, ['a billing', 'b billing']]);
      expect(await ended(stage, `${TOPIC} --yes`)).toEqual([0, ['a billing']]);
    }));

  it('end takes its properties from a used mirror, and names that subscription and the state namespace each time', () =>
    afterRun(async (stage) => {
      const mirror = stage.topic('b').subscriptions.get('billing');
      if (mirror !== undefined) mirror.counted.messagesOut = 2;
      const shown = async () => [
        ...((await stage.connect('b').followedTopic(TOPIC).subscriptions())?.get('billing')?.values() ?? []),
      ];
      const followed = stage.connect('b').followedTopic(TOPIC);
      await followed.partitions();
      for (const [id, one] of (await shown()).entries())
        await followed.store('billing', id, { ...one, properties: { team: 'x' } });
      for (const _ of ['first', 'again']) {
        const { code, said } = await stage.call(`end ${NAMESPACE}/* --yes`);
        expect([code, left(stage)]).toEqual([0, ['a billing', 'b billing']]);
        expect(said).toContainEqual(expect.stringContaining('billing stays on b, because consumers have used it'));
        expect(said.join()).not.toContain('unsubscribe');
        expect(said).toContainEqual(expect.stringMatching(/^the namespace \S+ stays on a. .* namespaces delete/));
        expect(await shown()).toMatchObject([0, 1].map(() => ({ role: undefined, properties: { team: 'x' } })));
      }
    }));

  it.each([`${NAMESPACE}/*`, '--all'])(
    'end %s fails and lists what stays while the configuration selects the topic',
    (name) =>
      afterRun(async (stage) => {
        const { code, said } = await stage.call(`end ${name}`, CLASSIC);
        expect([code, left(stage)]).toEqual([1, ALL]);
        for (const text of ['still selects it', 'the subscriptions of the audit stay', 'billing stays on b'])
          expect(said.join('\n')).toContain(text);
      }),
  );

  it('end removes nothing that a running process would create again', () =>
    onStage({}, async (stage) => {
      stage.topic('a').subscribe('billing', 'earliest');
      const program = stage.program('one', CLASSIC);
      await pass(60_000);
      expect((await stage.call(`end ${TOPIC}`)).said).toEqual([
        expect.stringContaining('one still audits or syncs it'),
      ]);
      expect(left(stage)).toEqual(ALL);
      await program.stop();
      expect(await ended(stage, TOPIC)).toEqual([0, ['a billing']]);
    }));
});
