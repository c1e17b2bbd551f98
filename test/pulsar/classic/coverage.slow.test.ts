/** Each subscription of a classic topic is synced, excluded on purpose, or named. */
import { expect, it } from 'vitest';
import { LATEST } from '../../../src/pulsar/adapter/reading/index.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from './stage.js';

const ALL = `${NAMESPACE}/*`;
const SWITCH = `switch ${ALL} --from a --to b`;
const RETRY = `${TOPIC}-billing-RETRY`;
const listing = (...subscriptions: string[]) => ({ classicTopics: { [ALL]: { subscriptions, active: 'a' } } });
const namesOn = (stage: Stage, cluster: string) =>
  stage
    .topic(cluster)
    .durable.flatMap(({ name }) => (/^(pulsar|isthmus)\./.test(name) ? [] : name))
    .sort();

const withSubscriptions = (names: readonly string[], script: (stage: Stage) => Promise<void>) =>
  onStage({ senders: ['a', 'b'] }, async (stage) => {
    for (const name of names) stage.topic('a').subscribe(name, 'earliest');
    await stage.write('a', 3);
    await script(stage);
  });

/** What the status, `check`, the dry run and the switch say is not covered, and the exit codes of the last two. */
async function named(stage: Stage, config: object, line = SWITCH) {
  const program = stage.program('one', config);
  await pass(40_000);
  const problems = program.status().problems?.map(({ cause }) => cause) ?? [];
  await program.stop();
  const calls = [
    await stage.call('check', config),
    await stage.call(`${line} --dry-run`, config),
    await stage.call(line, config),
  ];
  const texts = [problems, ...calls.map(({ said }) => said)].map((lines) =>
    lines.flatMap((text) => /not covered: ([^.\n]*)/.exec(text)?.[1] ?? []).join(),
  );
  return { texts, codes: calls.slice(1).map(({ code }) => code) };
}

it('an unlisted subscription is named everywhere, and fails a switch that still moves the listed one', () =>
  withSubscriptions(['billing', 'fraud'], async (stage) => {
    const texts = Array(4).fill(`the subscription fraud of ${TOPIC}`);
    expect(await named(stage, listing('billing'))).toEqual({ texts, codes: [1, 1] });
    expect(namesOn(stage, 'b')).toEqual(['billing']);
  }));

it('an excluded subscription and one of a local topic are not named', () =>
  withSubscriptions(['billing', 'fraud'], async (stage) => {
    stage.broker('a').disk.namespaces.set('geo/local', { replication: ['a'] });
    stage.broker('a').createClassic('geo/local/x', 0);
    stage.broker('a').topic('persistent://geo/local/x')?.subscribe('other', 'earliest');
    const config = {
      classicTopics: { ...listing('billing', '!fr*').classicTopics, 'geo/local/*': { subscriptions: ['billing'] } },
    };
    expect(await named(stage, config, 'switch --all --from a --to b')).toEqual({
      texts: ['', '', '', ''],
      codes: [0, 0],
    });
  }));

it('check names the dead-letter topic of client 5, whose name lacks the subscription', () =>
  withSubscriptions(['billing'], async (stage) => {
    for (const name of ['a', 'b']) stage.broker(name).createClassic(`${TOPIC}-DLQ`, 0);
    const { said } = await stage.call('check', { classicTopics: { [TOPIC]: { subscriptions: ['billing'] } } });
    expect(said.join()).toContain(`not covered: the dead-letter topic ${TOPIC}-DLQ`);
  }));

it('the retry topic of a listed subscription is named until it has the setting too', () =>
  withSubscriptions(['billing'], async (stage) => {
    for (const name of ['a', 'b']) stage.broker(name).createClassic(RETRY, 0);
    const line = `switch ${TOPIC} --from a --to b`;
    const config = { classicTopics: { [TOPIC]: { subscriptions: ['billing'] } } };
    expect(await named(stage, config, line)).toEqual({
      texts: Array(4).fill(`the retry topic ${RETRY}`),
      codes: [1, 1],
    });
    const { code, said } = await stage.call(line, listing('billing'));
    expect([code, said]).toEqual([
      0,
      expect.arrayContaining([`not included, so switch it too: the retry topic ${RETRY}`]),
    ]);
  }));

it('a pattern takes in a new subscription, and no cursor of a reader, of the audit or of the brokers', () =>
  withSubscriptions(['billing', 'test-1', '__compaction'], async (stage) => {
    const reader = { topic: `persistent://${TOPIC}`, subscription: 'tail', durable: false, from: LATEST } as const;
    const events = { onEntry: () => undefined, onClosed: () => undefined };
    expect(await stage.connect('a').client.subscribe(reader, events)).toMatchObject({ type: 'subscribed' });
    const config = { classicTopics: { [ALL]: { subscriptions: ['*', '!test-*'], active: 'a', audit: true } } };
    const program = stage.program('one', config);
    await pass(40_000);
    stage.topic('a').subscribe('fraud', 'earliest');
    stage.topic('a').subscriptions.get('fraud')?.acknowledgeUpTo(stage.topic('a').ledgers.last, 'operator');
    await pass(90_000);
    const { topics, problems } = program.status();
    expect(topics.flatMap(({ subscriptions }) => subscriptions)).toMatchObject(
      ['billing', 'fraud'].map((subscription) => ({ subscription, state: 'mirror', repeats: 0 })),
    );
    expect([namesOn(stage, 'b'), problems]).toEqual([['billing', 'fraud'], []]);
    expect((await stage.call(SWITCH, config)).said.at(-1)).toMatch(/^2 subscriptions: 2 done/);
  }));

it('the dry run names a permission that the standby lacks, and changes neither it nor the exit code', () =>
  withSubscriptions(['billing'], async (stage) => {
    stage.topic('b').subscribe('billing', 'earliest');
    stage.broker('a').setRights(NAMESPACE, 'shop', ['consume']);
    const line = `b can refuse the applications of ${TOPIC}: the role shop may consume on a, and not on b`;
    expect(await stage.call(`${SWITCH} --dry-run`)).toEqual({ code: 0, said: expect.arrayContaining([line]) });
    expect(JSON.parse((await stage.call(`${SWITCH} --dry-run --json`)).said.at(-1) ?? '').notes).toEqual([line]);
    stage.broker('b').setRights(NAMESPACE, 'shop', ['consume']);
    expect((await stage.call(`${SWITCH} --dry-run`)).said).toContain(
      'the compared permissions, limits, schemas, transactions and delayed delivery show no obstacle on b',
    );
  }));

it('a calm topic shows a new subscription within a round', () =>
  withSubscriptions(['billing'], async (stage) => {
    const program = stage.program('one', listing('billing'));
    await pass(200_000);
    for (const name of ['x', 'y', 'z']) {
      stage.topic('a').subscribe(name, 'earliest');
      await pass(20_000);
      expect(program.status().problems?.map(({ cause }) => cause)).toEqual([
        expect.stringContaining(`subscription ${name} of`),
      ]);
    }
  }));

it('processes say that their files differ, unless only the order does', () =>
  withSubscriptions(['billing', 'fraud'], async (stage) => {
    const first = stage.program('one', listing('billing', 'fraud'));
    const differences = async () => {
      await pass(30_000);
      const { problems = [] } = await first.statusOfAll();
      return problems.flatMap(({ code, cause }) => (code === 'configurationsDiffer' ? cause : []));
    };
    stage.program('three', listing('fraud', 'billing'));
    expect(await differences()).toEqual([]);
    stage.program('two', listing('billing'));
    expect(await differences()).toEqual(['the files of one and two differ in classicTopics']);
  }));
