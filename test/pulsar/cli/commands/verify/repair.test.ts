/** `verify --repair` of a classic topic, on models of brokers. */
import { expect, it } from 'vitest';
import {
  encodeMessage,
  joinBuffers,
  parseEntry,
  repairedCopy,
  SENT_AGAIN_PROPERTY,
} from '../../../../../src/modules/entry/index.js';
import type { Entry } from '../../../../world/broker/disk.js';
import { copyOf, readEntry, writeEntry } from '../../../../world/broker/entries.js';
import { showPosition, toMessageId } from '../../../../world/broker/position.js';
import { registerSchema } from '../../../../world/broker/schemas.js';
import { afterCopies, delivered, lose, REPAIR, said } from '../../../classic/gaps.js';
import { onStage, pass, type Stage, TOPIC } from '../../../classic/stage.js';

/** Most of these gaps are at the start of their topic, so no older copy proves them. */
const CONFIRMED = `${REPAIR} --yes`;
const has = (text: string) => expect.stringContaining(text);
const copies = (stage: Stage) => stage.topic('b').ledgers.entries.filter(({ isMarker }) => !isMarker);
const chunks = (stage: Stage) =>
  [0, 1, 2].map((id) => stage.entry({ chunk: { uuid: 'large', count: 3, id, bytes: 27 } }));

function batch() {
  const outer = { producerName: 'batches', sequenceId: 0, publishedAtMs: Date.now(), isCompressed: true };
  return readEntry(
    writeEntry(
      outer,
      [
        { key: 'anna', payload: 'one' },
        { key: 'ben', payload: 'two' },
      ],
      false,
    ),
  );
}

/** Stores what an earlier repair has sent. */
function storeRepaired(stage: Stage, entries: readonly Entry[], attempt = 'earlier'): void {
  for (const { bytes, position } of entries) {
    const copy = repairedCopy(parseEntry(bytes), {
      replicatedFrom: 'a',
      sourcePosition: toMessageId(position),
      attempt,
    });
    stage.topic('b').append(readEntry(joinBuffers(copy)));
  }
}

async function expectWhole(stage: Stage): Promise<void> {
  await pass();
  expect(delivered(stage, 'b')).toEqual(delivered(stage, 'a'));
  expect(await said(stage, `verify ${TOPIC}`)).toEqual([0, has('equal')]);
}

it('a repair fills the gaps of each partition once, and nothing of it reaches the other clusters', () =>
  onStage({ names: ['a', 'b', 'c'], senders: ['a', 'b', 'c'], partitions: 2 }, async (stage) => {
    await lose(stage, [batch()]);
    for (const partition of [0, 1]) {
      await stage.drop(3, partition);
      await stage.write('a', 2, partition);
    }
    expect(await said(stage, `verify ${TOPIC}`)).toEqual([
      1,
      has(`isthmus verify ${TOPIC} --cluster a --to b --repair`),
    ]);
    expect(await said(stage, CONFIRMED)).toEqual([0, has('8 messages sent again')]);
    await stage.call(CONFIRMED);
    await expectWhole(stage);
    expect(['a', 'c'].map((name) => stage.topic(name).ledgers.entries.length)).toEqual([6, 6]);
  }));

it('a dry run says what it would send and which subscriptions have processed it, and changes nothing', () =>
  onStage({}, async (stage) => {
    for (const name of ['a', 'b']) stage.topic(name).subscribe('billing', 'earliest');
    const schemaVersion = registerSchema(stage.broker('a').disk, stage.topic('a').name, { type: 4, definition: 'one' });
    const [first] = await lose(stage, [batch(), stage.entry({ schemaVersion })]);
    stage
      .topic('a')
      .subscriptions.get('billing')
      ?.acknowledgeUpTo(first?.position ?? 0, 'operator');
    const [code, text] = await said(stage, `${REPAIR} --dry-run`);
    expect([code, text]).toEqual([1, has('would send 3 messages again to b')]);
    expect(text).toContain('billing has already acknowledged 2 repaired messages on a');
    expect([stage.topic('b').ledgers.entries, stage.broker('b').disk.schemas.size]).toEqual([[], 0]);
  }));

it.each([true, false])('a dry run says whether it could read the time to live, with hidden policies: %s', (hasTokens) =>
  onStage({ settings: { hasTokens } }, async (stage) => {
    await stage.write('a', 1);
    await stage.drop(2);
    const [, text] = await said(stage, `${REPAIR} --dry-run`);
    expect(text).toContain('would send 2 messages');
    expect(String(text).includes('if the destination has a time to live')).toBe(hasTokens);
  }),
);

it('--json names each missing message with its id, key and time', () =>
  onStage({}, async (stage) => {
    const places = (await lose(stage, [batch(), stage.entry()])).map(({ position, publishedAtMs }) => ({
      partition: 0,
      id: showPosition(position),
      publishTimeMs: publishedAtMs,
    }));
    const { said } = await stage.call(`verify ${TOPIC} --to b --json`);
    expect(JSON.parse(said.at(-1) ?? '').items[0].results[0].missingMessages).toEqual([
      { ...places[0], batchIndex: 0, key: 'anna' },
      { ...places[0], batchIndex: 1, key: 'ben' },
      { ...places[1], key: 'key 0' },
    ]);
  }));

it('after an unload, a repaired copy has not set the deduplication back', () =>
  onStage({}, async (stage) => {
    stage.setPolicies('b', { deduplication: true });
    await stage.drop(2);
    await stage.write('b', 1, 0, { sequenceId: 500 });
    await stage.call(CONFIRMED);
    stage.broker('b').unload(stage.topic('b').name);
    expect(stage.topic('b').producers.lastSequenceId('app')).toBe(500n);
    expect(copies(stage).map(({ bytes }) => parseEntry(bytes).metadata.sourcePosition)).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  }));

it('a repaired copy has the schema version of the destination, also if that enforces its schema', () =>
  onStage({}, async (stage) => {
    const register = (name: string, definition: string) =>
      registerSchema(stage.broker(name).disk, stage.topic(name).name, { type: 4, definition });
    register('b', 'other');
    stage.setPolicies('b', { schemaValidationEnforced: true });
    await lose(
      stage,
      ['one', 'two'].map((definition) => stage.entry({ schemaVersion: register('a', definition) })),
    );
    await stage.call(CONFIRMED);
    expect(copies(stage).map(({ schemaVersion }) => schemaVersion)).toEqual([1, 2]);
  }));

it('a repair refuses the messages whose schema the destination refuses, and sends the others', () =>
  onStage({}, async (stage) => {
    for (const [name, type] of [
      ['a', 4],
      ['b', 2],
    ] as const)
      registerSchema(stage.broker(name).disk, stage.topic(name).name, { type, definition: 'one' });
    await lose(stage, [stage.entry({ schemaVersion: 0 }), stage.entry()]);
    expect(await said(stage, CONFIRMED)).toEqual([
      1,
      has('1 message cannot be sent again: the destination refuses the schema'),
    ]);
    expect(delivered(stage, 'b')).toEqual(['message 1']);
  }));

it('a repair keeps encryption and delay, removes the transaction, and leaves out what may not go to the destination', () =>
  onStage({}, async (stage) => {
    const outer = {
      ...{ producerName: 'app', sequenceId: 1n, publishTimeMs: Date.now(), deliverAtMs: Date.now() + 99_000 },
      encryptionKeys: [{ key: 'orders', value: Uint8Array.of(1) }],
      txn: { mostBits: 1n, leastBits: 2n },
    };
    await lose(stage, [
      readEntry(joinBuffers(encodeMessage(Buffer.from('secret'), { outer }))),
      stage.entry({ replicateTo: ['c'] }),
    ]);
    await stage.call(CONFIRMED);
    const found = copies(stage).map(({ bytes }) => parseEntry(bytes).metadata);
    expect(found.map((one) => [one.encrypted, one.deliverAtMs, one.txn])).toEqual([
      [true, outer.deliverAtMs, undefined],
    ]);
  }));

it.each([[[0, 1, 2]], [[0]], [[1]], [[2]]])(
  'a message that lacks the chunks %j is delivered once after its repair',
  (lost) =>
    onStage({}, async (stage) => {
      for (const [id, chunk] of chunks(stage).entries()) {
        if (lost.includes(id)) await lose(stage, [chunk, stage.entry()]);
        else stage.topic('a').append(chunk);
      }
      expect((await stage.call(CONFIRMED)).code).toBe(0);
      await expectWhole(stage);
    }),
);

it('a repair continues one that was killed between two chunks', () =>
  onStage({}, async (stage) => {
    storeRepaired(stage, (await lose(stage, [stage.entry(), ...chunks(stage), stage.entry()])).slice(0, 3));
    expect(await said(stage, CONFIRMED)).toEqual([0, has('4 messages sent again')]);
    await expectWhole(stage);
    expect(new Set(copies(stage).flatMap(({ chunk }) => chunk?.uuid ?? [])).size).toBe(2);
  }));

it('verify finds messages that were repaired twice', () =>
  onStage({}, async (stage) => {
    const lost = await lose(stage, [stage.entry(), ...chunks(stage)]);
    for (const attempt of ['first', 'second']) storeRepaired(stage, lost, attempt);
    expect(await said(stage, `verify ${TOPIC}`)).toEqual([1, has('4 messages too many')]);
  }));

it('two repairs at once store each message once', () =>
  onStage({}, async (stage) => {
    await stage.drop(20);
    expect(await Promise.all([stage.call(CONFIRMED), stage.call(CONFIRMED)])).toMatchObject([{ code: 0 }, { code: 0 }]);
    await expectWhole(stage);
  }));

it('a repair goes on after an unload that leaves its sends without an answer', () =>
  onStage({}, async (stage) => {
    // A repair has fewer messages in flight, so it cannot end before the unload.
    await stage.drop(600);
    afterCopies(stage, 5, () => stage.broker('b').unload(stage.topic('b').name));
    expect(await said(stage, CONFIRMED)).toEqual([0, has('600 messages sent again')]);
    expect(stage.topic('b').ledgers.entries.filter(({ isMarker }) => isMarker)).toHaveLength(2);
    await expectWhole(stage);
  }));

it.each([
  ['has not reached', false, [3, has('which stands still')]],
  ['still holds although its backlog was cleared', true, [1, has('may still send them')]],
])('a repair does not send what the replicator %s', (_, isCleared, result) =>
  onStage({}, async (stage) => {
    await stage.write('a', 1);
    const unblock = stage.block();
    await stage.write('a', 3);
    if (isCleared) await stage.drop(0);
    expect(await said(stage, REPAIR)).toEqual(result);
    unblock();
    await expectWhole(stage);
  }),
);

it('a repair does not send what the destination may have deleted, also if it keeps the repaired copy of an older message', () =>
  onStage({ retaining: ['a'] }, async (stage) => {
    const lost = await stage.drop(1);
    await pass(600_000);
    await stage.write('a', 3);
    stage.roll('b');
    storeRepaired(stage, lost);
    for (const line of [CONFIRMED, `${CONFIRMED} --last 5m`])
      expect(await said(stage, line)).toEqual([3, has('may have deleted')]);
    expect(delivered(stage, 'b')).toEqual(delivered(stage, 'a'));
  }));

it('a retry that has passed the mark of a repair on is an ordinary message', () =>
  onStage({}, async (stage) => {
    const [first] = await stage.write('a', 1);
    const properties = { [SENT_AGAIN_PROPERTY]: showPosition(first?.position ?? 0) };
    await stage.write('a', 1, 0, { properties });
    await lose(stage, [stage.entry({ properties })]);
    expect(await said(stage, REPAIR)).toEqual([0, has('1 message sent again')]);
    await expectWhole(stage);
  }));

const HOLD = { limitSize: -1, limitTime: -1, policy: 'producer_request_hold' };

it.each<readonly [string, (stage: Stage, lost: readonly Entry[]) => unknown]>([
  ['the topic is compacted', (stage) => stage.topic('a').subscribe('__compaction', 'earliest')],
  ['an old value could replace a newer one', (stage) => stage.setPolicies('b', { compactionThreshold: 1e9 })],
  ['time to live of 60 s', (stage) => stage.setPolicies('b', { messageTTL: 60 })],
  ['the age of 60 s', (stage) => stage.setPolicies('b', { ageQuota: { ...HOLD, limitTime: 60 } })],
  ['backlog quota of 200 bytes', (stage) => stage.setPolicies('b', { backlogQuota: { ...HOLD, limitSize: 200 } })],
  [
    "Pulsar's replicator is not connected",
    (stage) => {
      stage.topic('b').terminate();
      stage.topic('a').append(stage.entry());
    },
  ],
  ['the destination has shadow topics', (stage) => stage.topic('b').subscribe('pulsar.repl-shadow', 'earliest')],
  [
    'a copy with another content',
    (stage, lost) =>
      lost.map(({ position, publishedAtMs }) =>
        stage.topic('b').append(copyOf(stage.entry({ publishedAtMs }), 'a', position)),
      ),
  ],
])('a repair and its dry run store nothing, with the reason "%s"', (reason, prepare) =>
  onStage({}, async (stage) => {
    const lost = await stage.drop(2);
    await pass(60_000);
    prepare(stage, lost);
    const before = stage.topic('b').ledgers.entries.length;
    for (const line of [`${REPAIR} --dry-run`, CONFIRMED])
      expect(await said(stage, line)).toEqual([
        1,
        expect.stringMatching(`2 messages cannot be sent again: .*${reason}`),
      ]);
    expect(stage.topic('b').ledgers.entries).toHaveLength(before);
  }),
);
