/** What `verify --repair` of a classic topic shows, asks and refuses, on models of brokers. */
import { expect, it } from 'vitest';
import { readEntry, writeEntry } from '../../../../world/broker/entries.js';
import { registerSchema, schemaOf } from '../../../../world/broker/schemas.js';
import { delivered, lose, REPAIR, said } from '../../../classic/gaps.js';
import { onStage, pass, type Stage, TOPIC } from '../../../classic/stage.js';

const has = (text: string) => expect.stringContaining(text);
const stored = (stage: Stage) => stage.topic('b').ledgers.entries.length;
const register = (stage: Stage, cluster: string, definition: string) =>
  registerSchema(stage.broker(cluster).disk, stage.topic(cluster).name, { type: 4, definition });

function sized(bytes: number, more: object = {}) {
  const outer = { producerName: 'app', sequenceId: 0, publishedAtMs: Date.now(), ...more };
  return readEntry(writeEntry(outer, [{ key: 'k', payload: 'x'.repeat(bytes) }], false));
}

async function withGap(stage: Stage): Promise<void> {
  await stage.write('a', 1);
  await stage.drop(2);
}

function processed(stage: Stage) {
  const { ledgers } = stage.topic('a');
  stage.topic('a').subscribe('billing', 'latest');
  expect(stage.topic('a').subscriptions.get('billing')?.cursor.markDelete).toBe(ledgers.last);
  stage.topic('b').subscribe('billing', 'latest');
  return stage.topic('b').subscriptions.get('billing') ?? expect.unreachable();
}

it.each<readonly [string, string, (stage: Stage) => Promise<unknown>]>([
  [
    'the destination was truncated',
    'stores no older copy',
    async (stage) => {
      await stage.write('a', 2);
      stage.roll('b');
      stage.topic('b').ledgers.trim(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY);
      await stage.write('a', 1);
    },
  ],
  [
    'newer messages would lose half of their life',
    'early of a time to live of 200 s',
    async (stage) => {
      await withGap(stage);
      await pass(100_000);
      stage.setPolicies('b', { messageTTL: 200 });
    },
  ],
  [
    'the application has processed the messages, and now runs on the destination',
    'billing has acknowledged them on the source',
    async (stage) => {
      await withGap(stage);
      processed(stage).counted.messagesOut++;
    },
  ],
  [
    'the destination has a schema of its own',
    'in place of one that the source lacks',
    async (stage) => {
      await stage.write('a', 1);
      register(stage, 'b', 'own');
      const schemaVersion = register(stage, 'a', 'one');
      await lose(stage, [stage.entry({ schemaVersion }), stage.entry({ schemaVersion })]);
    },
  ],
])('a repair sends only after a confirmation if %s', (_, words, prepare) =>
  onStage({}, async (stage) => {
    await prepare(stage);
    const before = stored(stage);
    const shown = expect.stringMatching(`2 messages, only after a confirmation: .*${words}`);
    for (const line of [`${REPAIR} --dry-run`, REPAIR]) expect(await said(stage, line)).toEqual([1, shown]);
    expect(stored(stage)).toBe(before);
    expect(await said(stage, `${REPAIR} --yes`)).toEqual([0, shown]);
    expect(stored(stage)).toBe(before + 3);
  }),
);

it('a proven, harmless gap needs no confirmation, and its consequences come before the result', () =>
  onStage({}, async (stage) => {
    stage.setPolicies('b', { messageTTL: 3_600 });
    await stage.write('a', 1, 0, { schemaVersion: register(stage, 'a', 'one') });
    await lose(stage, [stage.entry({ schemaVersion: register(stage, 'a', 'two') })]);
    processed(stage);
    expect(await said(stage, REPAIR)).toEqual([
      0,
      expect.stringMatching(/about to send 1 message.*can expire with them.*becomes the latest.*1 message sent again/s),
    ]);
  }));

it('a repair never registers a schema that is older than one of the destination', () =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    await lose(stage, [stage.entry({ schemaVersion: register(stage, 'a', 'one') }), stage.entry()]);
    await stage.write('a', 1, 0, { schemaVersion: register(stage, 'a', 'two') });
    for (const flag of ['--dry-run', '--yes'])
      expect(await said(stage, `${REPAIR} ${flag}`)).toEqual([
        1,
        has('1 message cannot be sent again: their schema is'),
      ]);
    expect([schemaOf(stage.broker('b').disk, stage.topic('b').name)?.definition, delivered(stage, 'b')]).toEqual([
      'two',
      ['message 0', 'message 2', 'message 3'],
    ]);
  }));

it.each([
  ['size', { maxMessageSize: 500 }, () => sized(1_000)],
  ['delay', { delayedDelivery: { maxDeliveryDelayInMillis: 9 } }, () => sized(9, { deliverAtMs: Date.now() + 99 })],
])('many messages that are refused for their %s stop no others, and cost few markers', (_, policies, refused) =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    await lose(stage, [...Array.from({ length: 120 }, refused), ...Array.from({ length: 50 }, () => stage.entry())]);
    stage.setPolicies('b', policies);
    expect(await said(stage, REPAIR)).toEqual([1, has('120 messages cannot be sent again: the destination refuses')]);
    expect([delivered(stage, 'b').length, stored(stage)]).toEqual([51, 55]);
  }),
);

it('chunks pass the size limit of a topic, and a large message after them is still refused alone', () =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    const chunks = [0, 1].map((id) => sized(3_000, { chunk: { uuid: 'u', count: 2, id, bytes: 6_000 } }));
    await lose(stage, [...chunks, sized(2_000), stage.entry()]);
    stage.setPolicies('b', { maxMessageSize: 500 });
    expect(await said(stage, REPAIR)).toEqual([1, expect.stringMatching(/3 messages sent again.*1 message cannot/s)]);
  }));

it('a repair sends nothing into partitions that the topic of the destination does not have', () =>
  onStage({ partitions: 2 }, async (stage) => {
    await stage.write('a', 2);
    const broker = stage.broker('b');
    broker.disk.partitions.delete(TOPIC);
    broker.createClassic(TOPIC, 0);
    expect(await said(stage, `${REPAIR} --yes --to b`)).toEqual([1, has('no consumer would read')]);
    expect(stored(stage)).toBe(2);
  }));
