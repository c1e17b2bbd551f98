/** `verify` and `switch` succeed only if they have covered all that should be there, and print a namespace on one screen. */
import { describe, expect, it } from 'vitest';
import { readEntry, writeEntry } from '../../../../world/broker/entries.js';
import type { Topic } from '../../../../world/broker/topic.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from '../../../classic/stage.js';

const ALL = `${NAMESPACE}/*`;
const LOCAL = `${NAMESPACE}/local`;
const WAY = '--from a --to b';
const BOTH = { senders: ['a', 'b'], settings: { hasTopicPolicies: true } };

async function expectCall(
  stage: Stage,
  line: string,
  code: number,
  text: string,
  ...rest: [object?, Record<string, string>?]
) {
  const called = await stage.call(line, ...rest);
  expect([called.code, called.said.join('\n')]).toEqual([code, expect.stringContaining(text)]);
}

/** Creates a topic with the subscription `billing`, and returns it on the first cluster. */
function create(stage: Stage, name: string, clusters = ['a', 'b']): Topic {
  const all = clusters.flatMap((cluster) => stage.broker(cluster).createClassic(`${NAMESPACE}/${name}`, 0));
  for (const topic of all) topic.subscribe('billing', 'earliest');
  return all[0] as Topic;
}

function keepLocal(stage: Stage): void {
  for (const broker of Object.values(stage.brokers)) {
    broker.disk.topicPolicies.set(LOCAL, { replication: [broker.name] });
    broker.checkReplication();
  }
}

/** Creates a topic with a message that no cluster replicates. */
function createLocal(stage: Stage, clusters: string[]): Topic {
  keepLocal(stage);
  const topic = create(stage, 'local', clusters);
  topic.append(stage.entry());
  return topic;
}

describe('verify', () => {
  it.each([
    [['a', 'b'], ''],
    [['a', 'b'], ' --last 1m'],
    [['a'], ''],
  ])('finds the messages after replication was switched off, with the senders %j%s', (senders, flags) =>
    onStage({ senders }, async (stage) => {
      await stage.write('a', 1);
      stage.replicate('a');
      await pass(120_000);
      await stage.write('a', 9);
      await expectCall(stage, `verify ${ALL}${flags}`, 1, '9 messages missing; a has no replicator to b');
      await expectCall(stage, `verify ${ALL}${flags} --repair --to b`, 3, 'switch replication on before a repair');
    }),
  );

  it('is green if only the destination of a one-way setup has messages, unless that is the active cluster', () =>
    onStage({ senders: ['b'] }, async (stage) => {
      const note = 'a has messages of its own, and no replicator to b';
      const active = (cluster: string) => ({
        classicTopics: { [ALL]: { subscriptions: ['billing'], active: cluster } },
      });
      await stage.write('a', 1);
      await expectCall(stage, `verify ${TOPIC}`, 0, note);
      for (const name of ['x', 'y', 'z']) create(stage, name);
      await expectCall(stage, `verify ${ALL}`, 0, `${note}: ${TOPIC}`, active('b'));
      await expectCall(stage, `verify ${ALL}`, 3, 'only the active cluster a has messages', active('a'));
      await expectCall(stage, `verify ${TOPIC} --from a`, 3, 'not replicated by Pulsar from a');
    }));

  it('expects a direction that a policy lists, although it has neither a replicator nor a copy', () =>
    onStage({ senders: ['b'] }, async (stage) => {
      await stage.write('a', 1);
      stage.topic('a').replication.check = () => undefined;
      stage.replicate('a', 'b');
      await expectCall(stage, `verify ${ALL}`, 1, 'although its policy lists that cluster');
    }));

  it('leaves out a local topic of a pattern, but not one with an audit of its own', () =>
    onStage(BOTH, async (stage) => {
      createLocal(stage, ['a']);
      await expectCall(stage, 'verify --all', 0, 'not replicated', { classicTopics: { [ALL]: { audit: true } } });
      await expectCall(stage, 'verify --all', 3, 'not replicated', {
        classicTopics: { [ALL]: {}, [LOCAL]: { audit: true } },
      });
    }));

  it('is green for a one-way setup, and names the messages that stay on the destination', () =>
    onStage({}, async (stage) => {
      for (const name of ['a', 'b']) await stage.write(name, 1);
      await expectCall(stage, `verify ${ALL}`, 0, 'b has messages of its own, and no replicator to a');
    }));

  it('is green for a setup that has become one-way without a loss, but not without any replicator', () =>
    onStage(BOTH, async (stage) => {
      for (const name of ['a', 'b']) await stage.write(name, 1);
      stage.replicate('b');
      await expectCall(stage, `verify ${ALL}`, 0, 'no difference; b has no replicator to a');
      stage.replicate('a');
      await expectCall(stage, `verify ${ALL}`, 3, 'a -> b: cannot tell');
    }));

  it('is green for a topic that has never had a message', () =>
    onStage(BOTH, (stage) => expectCall(stage, `verify ${TOPIC}`, 0, 'nothing to compare')));

  it('is not green if Pulsar replicates no topic of a pattern, and loads no local topic without a subscription', () =>
    onStage({ senders: [] }, async (stage) => {
      const { name } = stage.topic('a');
      stage.broker('b').deleteTopic(name);
      stage.broker('a').unload(name);
      await expectCall(stage, `verify ${ALL}`, 3, 'Pulsar replicates no classic topic that matches');
      await expectCall(stage, `switch ${ALL} ${WAY} --dry-run`, 1, 'no subscriptions');
      expect(stage.broker('a').loaded.has(name)).toBe(false);
    }));

  it('names a move that has not begun', () =>
    onStage({ senders: [] }, (stage) =>
      expectCall(stage, 'verify --all', 3, 'has not begun. A move begins when isthmus run is started', {
        moves: { [ALL]: { from: 'a', to: 'b' } },
      }),
    ));

  it('compares many partitions on brokers that limit their requests', () =>
    onStage({ partitions: 16 }, async (stage) => {
      await stage.write('a', 1, 15);
      stage.broker('a').maxRequestsPerSecond = 5;
      await expectCall(stage, `verify ${TOPIC}`, 0, 'equal: 1 message compared');
    }));

  it('sums up many gaps of a partition in one line, unless it is verbose', () =>
    onStage({}, async (stage) => {
      for (let i = 0; i < 5; i++) await stage.write('a', 1).then(() => stage.drop(2));
      const gaps = async (flags: string) =>
        (await stage.call(`verify ${TOPIC}${flags}`)).said.filter((line) => line.startsWith('missing'));
      expect(await gaps('')).toEqual([expect.stringMatching(/10 messages of 10 entries between \d+:1 and \d+:14 /)]);
      expect(await gaps(' --verbose')).toEqual(Array(5).fill(expect.stringContaining('2 messages of entries')));
    }));
});

describe('verify of a compacted topic', () => {
  async function put(stage: Stage, values: Record<string, string>) {
    for (const [key, payload] of Object.entries(values)) {
      const outer = { producerName: 'app', sequenceId: 0, publishedAtMs: Date.now() };
      stage.topic('a').append(readEntry(writeEntry(outer, [{ key, payload }], false)));
    }
    await pass();
  }

  async function compact(stage: Stage, ...clusters: string[]) {
    for (const name of clusters) {
      stage.topic(name).compact();
      stage.roll(name);
    }
    await pass();
  }

  it('counts the keys that the destination lacks or has with an older value, unless the log replaces them', () =>
    onStage({ retaining: ['b'] }, async (stage) => {
      await put(stage, { same: '1', outdated: '1' });
      stage.replicate('a');
      await put(stage, { outdated: '2', lacking: '1', replaced: '1' });
      await compact(stage, 'a');
      stage.replicate('a', 'b');
      await put(stage, { replaced: '' });
      await compact(stage, 'b');
      await expectCall(stage, `verify ${TOPIC}`, 1, '4 compacted keys compared: 2 keys of the compacted view missing');
    }));

  it.each([[['a']], [['a', 'b']]])('is green if %j have compacted and deleted their logs', (clusters) =>
    onStage({ retaining: [], settings: { hasTokens: true } }, async (stage) => {
      await put(stage, { one: '1', two: '1' });
      await put(stage, { one: '2' });
      await compact(stage, ...clusters);
      await expectCall(stage, `verify ${TOPIC}`, 0, 'equal: 0 messages and 2 compacted keys compared');
    }),
  );
});

describe.each(['', ' --dry-run'])('switch%s', (flags) => {
  it.each([{ a: 'prod' }, { b: 'dr' }, { a: 'prod', b: 'dr' }])('fails under the names %j', (given) =>
    onStage(BOTH, async (stage) => {
      create(stage, 'refunds');
      const { a = 'a', b = 'b' } = given;
      await expectCall(
        stage,
        `switch ${ALL} billing --from ${a} --to ${b}${flags}`,
        1,
        'give it its name in Pulsar',
        {},
        { a, b },
      );
    }),
  );

  const line = `switch ${ALL} billing ${WAY}${flags}`;

  it('fails for a replicated topic that the destination lacks', () =>
    onStage({}, async (stage) => {
      stage.block();
      create(stage, 'refunds', ['a']);
      await expectCall(stage, line, 1, 'refunds: b does not have the topic');
    }));

  it('fails for a scalable topic that only the source has', () =>
    onStage({ senders: [] }, async (stage) => {
      const { controller, disk } = stage.broker('a');
      const topic = `${NAMESPACE}/events`;
      controller.create(topic, 1);
      controller.subscribe(topic, disk.scalables.get(topic) ?? expect.unreachable(), 'billing', 'QUEUE');
      const { code, said } = await stage.call(`${line} --json`, { topics: [ALL] });
      expect([code, JSON.parse(said.at(-1) ?? '').items]).toMatchObject([1, [{ topic, outcome: 'failed' }]]);
    }));

  it.each([[['a']], [['a', 'b']]])('leaves out a local topic on %j, unless it is named or the only one', (clusters) =>
    onStage(BOTH, async (stage) => {
      createLocal(stage, clusters);
      await expectCall(stage, line, 1, 'no subscription can continue on b');
      create(stage, 'refunds');
      await expectCall(stage, line, 0, `${LOCAL}: not replicated by Pulsar, so consumers stay on a`);
      await expectCall(stage, line, 1, '1 failed', { classicTopics: { [LOCAL]: { subscriptions: ['billing'] } } });
      await expectCall(stage, line.replace(ALL, LOCAL), 1, 'the topic');
    }),
  );

  it.each<[string, (stage: Stage, topic: Topic) => unknown]>([
    ['a copy', (stage, topic) => topic.append(stage.entry())],
    ['an audit', (_, topic) => topic.subscribe('isthmus.audit.to-b', 'latest')],
    ['a mirror', (stage) => stage.call(`switch ${LOCAL} billing --from b --to a`)],
    ['a partition that cannot be read', (stage, { name }) => stage.broker('b').unreadable.add(name)],
  ])('fails for a topic without a replicator that has %s', (_, leaveSign) =>
    onStage(BOTH, async (stage) => {
      create(stage, 'refunds');
      await leaveSign(stage, create(stage, 'local'));
      await pass();
      keepLocal(stage);
      await expectCall(stage, line, 1, '1 failed');
    }),
  );

  it.each(['a', 'b'])('fails while %s omits a partition from its statistics', (cluster) =>
    onStage({ partitions: 2 }, async (stage) => {
      for (const partition of [0, 1]) stage.topic('a', partition).subscribe('billing', 'earliest');
      stage.broker(cluster).unreadable.add(stage.topic(cluster, 1).name);
      await expectCall(stage, `switch ${TOPIC} billing ${WAY}${flags}`, 1, 'partition 1 cannot be read');
    }),
  );
});

it('the total of a dry run says that it lacks the figures of a failed subscription', () =>
  onStage({}, async (stage) => {
    stage.block();
    create(stage, 'refunds', ['a']);
    await expectCall(stage, `switch ${ALL} ${WAY} --dry-run`, 1, 'would miss 0 messages, and an unknown number more');
  }));

it('a dry run is green if the missing messages arrive while it waits', () =>
  onStage({}, async (stage) => {
    for (const cluster of ['a', 'b']) stage.topic(cluster).subscribe('billing', 'earliest');
    await stage.write('a', 1);
    setTimeout(stage.block(), 4_000);
    await stage.write('a', 2);
    await expectCall(stage, `switch ${TOPIC} billing ${WAY} --dry-run`, 0, 'would miss 2 messages');
  }));

it('a third cluster that does not serve the namespace disturbs neither verify nor a switch', () =>
  onStage({ names: ['a', 'b', 'c'] }, async (stage) => {
    stage.replicate('a', 'b');
    stage.broker('c').foreignNamespaces.add(NAMESPACE);
    stage.topic('a').subscribe('billing', 'earliest');
    await stage.write('a', 1);
    await expectCall(stage, `verify ${ALL}`, 0, '1 topic: 1 done');
    await expectCall(stage, `switch ${ALL} billing --from a --to c`, 1, 'replicated only to b');
    await expectCall(stage, `switch ${ALL} billing ${WAY}`, 0, '1 subscription: 1 done');
  }));

it('the output for a namespace has the worst topic first, and one line for the healthy ones', () =>
  onStage(BOTH, async (stage) => {
    for (const [i, lost] of [0, 2, 0, 0, 30, 0].entries()) {
      const topic = create(stage, `t${i}`);
      topic.append(stage.entry());
      await pass();
      for (let n = 0; n < lost; n++) topic.append(stage.entry());
      topic.subscriptions.get('pulsar.repl.b')?.acknowledgeUpTo(topic.ledgers.last, 'operator');
    }
    const output = async (line: string) => {
      const { code, said } = await stage.call(line, { classicTopics: { [ALL]: {} } });
      return `${said.join('\n').replace(/\d+:(?=\d)/g, 'L:')}\nexit ${code}`;
    };
    expect(await output('verify --all')).toMatchInlineSnapshot(`
      "geo/shop/t4, a -> b: different: 31 messages compared: 30 messages missing
        missing on b: 30 messages of entries L:1 to L:30 in partition 0 of a
        a -> b: to send the missing messages again: isthmus verify geo/shop/t4 --cluster a --to b --repair
      geo/shop/t1, a -> b: different: 3 messages compared: 2 messages missing
        missing on b: 2 messages of entries L:1 to L:2 in partition 0 of a
        a -> b: to send the missing messages again: isthmus verify geo/shop/t1 --cluster a --to b --repair
      equal: 4 topics, 4 messages compared
      no messages to compare: geo/shop/orders
      7 topics: 4 done, 1 with nothing to do, 2 with differences; look at geo/shop/t4, geo/shop/t1
      verify sees only the messages that the clusters still store. To compare each one before it is deleted, set audit: positions under classicTopics
      exit 1"
    `);
    expect(await output(`switch --all ${WAY} --dry-run`)).toMatchInlineSnapshot(`
      "the compared permissions, limits, schemas, transactions and delayed delivery show no obstacle on b
      if a was lost now, billing of geo/shop/t4 would miss 30 messages, repeat 0 messages and skip 0 messages on b
        a switch would not succeed now: 30 messages would be missed on b
      if a was lost now, billing of geo/shop/t1 would miss 2 messages, repeat 0 messages and skip 0 messages on b
        a switch would not succeed now: 2 messages would be missed on b
      ready to switch: billing of geo/shop/t0, billing of geo/shop/t2, billing of geo/shop/t3 and 1 more
      dry run of 6 subscriptions: 4 with nothing to do, 2 with differences; a failover now would miss 32 messages; repeat 0 messages; skip 0 messages; look at billing of geo/shop/t4, billing of geo/shop/t1
      exit 1"
    `);
    expect(await output(`switch --all billing ${WAY}`)).toMatchInlineSnapshot(`
      "billing of geo/shop/t1: 2 messages that billing of geo/shop/t1 has not acknowledged on a will be missed on b, because they are acknowledged or deleted there, or were never replicated. Nothing was changed. To continue without them, add --force
      billing of geo/shop/t4: 30 messages that billing of geo/shop/t4 has not acknowledged on a will be missed on b, because they are acknowledged or deleted there, or were never replicated. Nothing was changed. To continue without them, add --force
      switched to b: billing of geo/shop/t0, billing of geo/shop/t2, billing of geo/shop/t3 and 1 more
      6 subscriptions: 4 done, 2 failed; up to 0 messages repeated on b; look at billing of geo/shop/t1, billing of geo/shop/t4
      exit 1"
    `);
  }));
