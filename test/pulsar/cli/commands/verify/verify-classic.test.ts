/** `isthmus verify` of topics that Pulsar's own replicator copies. test/servers/pulsar/long/verify-classic.pulsar.test.ts has real brokers. */
import { expect, it } from 'vitest';
import { defaultCodecs, systemClock } from '../../../../../src/platform/index.js';
import { classicPorts, verifyClassic } from '../../../../../src/pulsar/classic/verify/comparison.js';
import { lacksPosition } from '../../../../../src/supervisor/core/comparison/index.js';
import { copyOf, SOURCE_POSITION } from '../../../../world/broker/entries.js';
import { showPosition } from '../../../../world/broker/position.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from '../../../classic/stage.js';

const A_B = `${TOPIC}, a -> b`;
const ADVICE = expect.stringContaining('set audit: positions under classicTopics');
const COVERS = expect.stringContaining(`${A_B}: the comparison covers only the messages from 20`);
/** With tokens, the role may only consume, so it cannot read the retention. */
const CONSUMER = { settings: { hasTokens: true } };

/** The exit code, and the lines without the advice. */
async function verified(stage: Stage, flags = '') {
  const { code, said } = await stage.call(`verify ${TOPIC}${flags}`);
  expect(said.pop()).toEqual(ADVICE);
  return [code, ...said.filter((line) => !line.endsWith('--repair'))];
}

it('verify compares each direction among three clusters, with a role that only consumes, and changes nothing', () => {
  const names = ['a', 'b', 'c'];
  return onStage({ ...CONSUMER, names, senders: names, partitions: 2 }, async (stage) => {
    for (const [i, name] of names.entries()) for (const partition of [0, 1]) await stage.write(name, i + 1, partition);
    await pass(10_000);
    const disks = () => names.map((name) => structuredClone(stage.broker(name).disk));
    const before = disks();
    const { code, said } = await stage.call(`verify ${NAMESPACE}/*`);
    expect([code, said.length, said[0], said[5], said[6]]).toEqual([
      0,
      8,
      `${A_B}: equal: 2 messages compared: no difference; not compared: 4 messages that came from b; not compared: 6 messages that came from "c", which replicates to b`,
      expect.stringContaining('c -> b: equal: 6 messages compared'),
      '1 topic: 1 done',
    ]);
    expect(disks()).toEqual(before);
  });
});

it('verify names the entries that a cleared backlog has dropped, by their partition', () =>
  onStage({ ...CONSUMER, partitions: 3 }, async (stage) => {
    await stage.write('a', 2, 1);
    const dropped = await stage.drop(2, 1);
    expect(await verified(stage)).toEqual([
      1,
      `missing on b: 2 messages of entries ${dropped.map(({ position }) => showPosition(position)).join(' to ')} in partition 1 of a`,
      `${A_B}: different: 4 messages compared: 2 messages missing`,
    ]);
  }));

it('verify names copies that are doubled, changed and out of order', () =>
  onStage({}, async (stage) => {
    const [doubled] = await stage.write('a', 1);
    const [changed, first, second] = await stage.drop(3);
    if (!doubled || !changed || !first || !second) throw new Error('too few entries');
    const other = { ...changed, bytes: stage.entry({ publishedAtMs: changed.publishedAtMs }).bytes };
    for (const entry of [doubled, other, second, first]) stage.topic('b').append(copyOf(entry, 'a', entry.position));
    const [code, ...lines] = await verified(stage);
    expect([code, ...lines.map((line) => String(line).replace(/: .*entry.*/, ''))]).toEqual([
      1,
      'too many on b',
      'changed on b',
      'out of order on b',
      `${A_B}: different: 4 messages compared: 1 message changed, 1 message too many, 1 copy out of order`,
    ]);
  }));

it('markers, old stamps and producers that exclude the destination make no difference', () =>
  onStage({ senders: ['a', 'b'] }, async (stage) => {
    for (const name of ['a', 'b']) stage.topic(name).replication.subscriptions.add('billing');
    const [first] = await stage.write('a', 1);
    const properties = { [SOURCE_POSITION]: showPosition(first?.position ?? 0) };
    await stage.write('a', 2, 0, { properties });
    await stage.write('a', 1, 0, { replicateTo: ['a'] });
    await pass(5_000);
    expect(stage.topic('b').ledgers.entries.at(-1)?.isMarker).toBe(true);
    expect(await verified(stage, ' --to b')).toEqual([
      0,
      `${A_B}: equal: 3 messages compared: no difference; not compared: 1 message whose producer allows only "a"`,
    ]);
  }));

it('verify cannot tell if the destination may have deleted the copies', () =>
  onStage({ retaining: ['a'] }, async (stage) => {
    await stage.write('a', 3);
    stage.roll('b');
    await stage.write('a', 2);
    expect(await verified(stage)).toEqual([
      3,
      `${A_B}: cannot tell: 2 messages compared: no difference; not compared: 3 messages that b does not have, and may have deleted`,
      COVERS,
      expect.stringMatching(/for a verdict on the recent messages: isthmus verify .* --last \d+s$/),
    ]);
  }));

it('the command that verify suggests gives a verdict', () =>
  onStage({ retaining: ['a'] }, async (stage) => {
    await stage.write('a', 3);
    stage.roll('b');
    await pass(5_000);
    await stage.write('a', 1);
    await pass(30_000);
    await stage.write('a', 2);
    await pass(30_000);
    const suggested = / --last \d+s$/.exec(String((await verified(stage)).at(-1)))?.[0];
    expect((await verified(stage, ` --to b${suggested}`))[0]).toBe(0);
  }));

it('a copy whose original is deleted proves that the destination has deleted no later copy', () =>
  onStage({ ...CONSUMER, retaining: ['b'] }, async (stage) => {
    await stage.write('a', 3);
    stage.roll('a');
    await stage.drop(2);
    expect((await verified(stage)).at(-1)).toContain('different: 2 messages compared: 2 messages missing');
  }));

it('verify cannot tell if the source has deleted all messages', () =>
  onStage({ retaining: [] }, async (stage) => {
    await stage.write('a', 3);
    for (const name of ['a', 'b']) stage.roll(name);
    expect(await verified(stage)).toEqual([
      3,
      `${A_B}: cannot tell: 0 messages compared: no difference; a stores no message of the topic`,
      COVERS,
    ]);
  }));

it('verify leaves out what a stalled replicator has not sent, and cannot tell', () =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    stage.block();
    await stage.write('a', 2);
    expect(await verified(stage)).toEqual([
      3,
      `${A_B}: waiting for the latest messages to be replicated`,
      expect.stringContaining(
        `${A_B}: cannot tell: 1 message compared: no difference; not compared: 2 messages in the backlog of Pulsar's replicator, which stands still`,
      ),
    ]);
  }));

it('verify cannot tell for a version whose copies lack the position, even if a retry has passed one on', () =>
  onStage({ settings: { olderVersion: '3.0.7' } }, async (stage) => {
    await stage.write('a', 2, 0, { properties: { [SOURCE_POSITION]: '999:0' } });
    expect(await verified(stage)).toEqual([3, expect.stringMatching(/2 messages, because .* without the position/)]);
  }));

it('copies without a position leave only the messages between their neighbours in doubt', () =>
  onStage({}, async (stage) => {
    await stage.drop(1);
    await stage.write('a', 1);
    for (const entry of await stage.drop(2)) stage.topic('b').append(copyOf(entry, 'a', undefined));
    await stage.write('a', 1);
    await stage.drop(1);
    expect((await verified(stage)).at(-1)).toMatch(
      /4 messages compared: 2 messages missing; not compared: 2 messages, because/,
    );
  }));

it('the copies of what a restored source has forgotten are not taken for those of its new entries', () =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    const restore = stage.backUp('a');
    stage.broker('a').unload(stage.topic('a').name);
    const forgotten = await stage.write('a', 3);
    restore();
    const again = [...(await stage.write('a', 2)), ...(await stage.drop(1))];
    expect(again.map(({ position }) => position)).toEqual(forgotten.map(({ position }) => position));
    expect((await verified(stage)).at(-1)).toBe(
      `${A_B}: different: 4 messages compared: 1 message missing; not compared: 3 messages that a has deleted`,
    );
  }));

async function inSlices(stage: Stage, onDestination: () => void = () => undefined) {
  const [source, destination] = [stage.connect('a').classicTopics, stage.connect('b').classicTopics];
  const options = { clock: systemClock, signal: new AbortController().signal };
  const ports = await classicPorts({ topic: TOPIC, from: 'a', to: 'b', source, destination }, options);
  return verifyClassic(ports, {
    ...{ ...options, codecs: await defaultCodecs(), ttlMs: 0, senders: ['a'], patienceMs: 0, sliceEntries: 3 },
    onEvent: () => undefined,
    onStep: ({ step }) => step === 'destination' && onDestination(),
  });
}

it('a comparison in slices finds a late duplicate, and remembers the copies without a position', () =>
  onStage({}, async (stage) => {
    const [first] = await stage.write('a', 2);
    for (const entry of await stage.drop(6)) stage.topic('b').append(copyOf(entry, 'a', undefined));
    await stage.write('a', 4);
    const doubt = { reason: 'unreadable', messages: 6 };
    expect(await inSlices(stage)).toMatchObject({ result: 'cannotTell', compared: 6, notCompared: [doubt] });
    if (first) stage.topic('b').append(copyOf(first, 'a', first.position));
    expect(await inSlices(stage)).toMatchObject({ result: 'different', missing: 0, extra: 1 });
  }));

it.each([
  ['created again', 'the topic was deleted and created again on a'],
  ['restored', 'a was restored'],
])('a comparison fails if the source is %s meanwhile', (how, reason) =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    const restore = stage.backUp('a');
    await stage.write('a', 1);
    const recreate = () => {
      stage.broker('a').deleteTopic(stage.topic('a').name);
      stage.broker('a').createClassic(TOPIC, 0);
    };
    await expect(inSlices(stage, how === 'restored' ? restore : recreate)).rejects.toThrow(reason);
  }),
);

it.each([
  ['a wrong name of the source', `verify ${TOPIC}`, { a: 'east' }, /know only the clusters a, b: give it its name/],
  ['a wrong name of the destination', `verify ${TOPIC}`, { b: 'west' }, /has no cluster with the name b/],
  ['swapped names', `verify ${TOPIC}`, { a: 'b', b: 'a' }, /b replicates to its own name/],
  [
    'an unknown topic',
    `verify ${TOPIC}s`,
    {},
    /^nothing was compared, .* name geo\/shop\/orderss. Did you mean geo\/shop\/orders\?$/,
  ],
  ['a direction that Pulsar lacks', `verify ${TOPIC} --to a`, {}, /orders: not replicated by Pulsar to a$/],
  ['a pattern over namespaces', 'verify --all', {}, /Name one namespace/],
])('verify explains %s, and reports no difference', (_, line, as, text) =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    const { code, said } = await stage.call(line, {}, as);
    expect([code, said]).toEqual([3, expect.arrayContaining([expect.stringMatching(text)])]);
  }),
);

it('messages of a cluster that the configuration lacks are in doubt', () => {
  const names = ['a', 'b', 'c'];
  return onStage({ names, senders: names }, async (stage) => {
    for (const name of names) await stage.write(name, 1);
    const { code, said } = await stage.call(`verify ${TOPIC} --cluster a`, {}, { c: '' });
    expect([code, said[1], said[0]]).toEqual([
      3,
      `${TOPIC}, a -> c: cannot tell: the configuration has no cluster with the name c`,
      expect.stringContaining('1 message that came from "c", which is not known to replicate to b'),
    ]);
  });
});

it('verify --all compares the topics under classicTopics, and a cluster that does not answer is left out', () =>
  onStage({ names: ['a', 'b', 'c'] }, async (stage) => {
    await stage.write('a', 1);
    stage.broker('a').createClassic(`${NAMESPACE}/other`, 0);
    const more = { classicTopics: { [`${NAMESPACE}/ord*`]: { audit: true } } };
    stage.broker('c').end('killed');
    expect(await stage.call('verify --all --to b', more)).toEqual({
      code: 3,
      said: [
        expect.stringContaining('what Pulsar replicates from c is left out'),
        `${A_B}: equal: 1 message compared: no difference`,
        '1 topic: 1 done',
      ],
    });
  }));

it('a classic topic is also found with a configuration that has other topics', () =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    const { code, said } = await stage.call(`verify ${TOPIC}`, { topics: ['public/default/scalable'] });
    expect([code, said[0]]).toEqual([0, `${A_B}: equal: 1 message compared: no difference`]);
  }));

it('the versions whose copies lack the position are those before 3.0.11, 3.3.6 and 4.0.4', () => {
  const old = ['2.11.4', '3.0.10', '3.1.3', '3.2.4', '3.3.5', '4.0.3'];
  const others = ['3.0.11', '3.3.6', '4.0.4', '4.0.10', '4.1.0', '5.0.0-M1', 'unknown', ''];
  expect([...old, ...others].filter(lacksPosition)).toEqual(old);
});

it('a chunked message of which only the first chunk is replicated is pending, and not missing', () =>
  onStage({}, async (stage) => {
    const chunkOf = (chunkId: number) => ({ chunk: { uuid: 'large', count: 2, id: chunkId, bytes: 18 } });
    await stage.write('a', 1, 0, chunkOf(0));
    stage.block();
    await stage.write('a', 1, 0, chunkOf(1));
    const [code, ...lines] = await verified(stage);
    expect([code, lines.at(-1)]).toEqual([3, expect.stringMatching(/no difference.*2 messages in the backlog/)]);
  }));

it('a direction back whose source has only copies has nothing to compare, and the same JSON result', () =>
  onStage({ senders: ['a', 'b'] }, async (stage) => {
    await stage.write('a', 2);
    expect(await verified(stage)).toEqual([
      0,
      `${A_B}: equal: 2 messages compared: no difference`,
      `${TOPIC}, b -> a: nothing to compare: all messages on b came from a`,
    ]);
    const { said } = await stage.call(`verify ${TOPIC} --to a --json`);
    expect(JSON.parse(said.join()).items[0].results).toMatchObject([{ result: 'equal', compared: 0 }]);
  }));
