/** `verify --repair` of messages whose copies the destination may have deleted, on models of brokers. */
import { describe, expect, it } from 'vitest';
import { parseCall } from '../../../../../src/pulsar/cli/arguments.js';
import { periodText } from '../../../../../src/pulsar/cli/period.js';
import { afterCopies, delivered, lose, REPAIR, said } from '../../../classic/gaps.js';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from '../../../classic/stage.js';
import { watchEnd } from './signals.js';

/** Only the source keeps what is acknowledged. */
const DELETING = { retaining: ['a'] };
const ALWAYS = '--assume-missing 1970-01-01T00:00Z..2999-01-01T00:00Z';
const has = (text: string) => expect.stringContaining(text);

/** The command that an output proposes for the messages in doubt. */
function proposed(text: string): string {
  return /isthmus (verify .*--assume-missing.*)/.exec(text)?.[1] ?? expect.unreachable(text);
}

/** How many messages of `a` the consumers on `b` have never got, and how many they have got too often. */
function outcome(stage: Stage) {
  const got = delivered(stage, 'b');
  return {
    lacking: new Set(delivered(stage, 'a')).size - new Set(got).size,
    duplicates: got.length - new Set(got).size,
  };
}

/** In each partition, `b` gets 3 messages, loses 4 a minute later, and gets 2 after another minute. It then deletes all. */
async function withDoubts(stage: Stage, partitions: readonly number[] = [0]) {
  for (const partition of partitions) await stage.write('a', 3, partition);
  await pass(60_000);
  const lost = [];
  for (const partition of partitions) lost.push(...(await stage.drop(4, partition)));
  await pass(60_000);
  for (const partition of partitions) await stage.write('a', 2, partition);
  await trim(stage, partitions);
  const seconds = lost.map(({ publishedAtMs }) => Math.floor(publishedAtMs / 1_000) * 1_000);
  return periodText({ fromMs: Math.min(...seconds), toMs: Math.max(...seconds) });
}

async function trim(stage: Stage, partitions: readonly number[] = [0]): Promise<void> {
  for (const partition of partitions) stage.topic('b', partition).roll();
  await pass(130_000);
}

describe('a repair without --assume-missing', () => {
  it.each(['', ' --yes', ' --yes --last 1h'])('sends no message in doubt, and says how many there are:%s', (flags) =>
    onStage(DELETING, async (stage) => {
      await withDoubts(stage);
      expect(await said(stage, REPAIR + flags)).toEqual([
        3,
        has('9 messages are in doubt, and the repair has sent none of them'),
      ]);
      expect([outcome(stage), stage.topic('b').ledgers.entries]).toEqual([{ lacking: 4, duplicates: 0 }, []]);
    }),
  );

  it('names the messages in doubt also after it has sent others', () =>
    onStage(DELETING, async (stage) => {
      await withDoubts(stage);
      await stage.write('a', 1);
      await stage.drop(2);
      expect(await said(stage, REPAIR)).toEqual([
        3,
        expect.stringMatching(/2 messages sent again.*9 messages are in/s),
      ]);
    }));

  it('says that it has sent nothing while messages are pending', () =>
    onStage({}, async (stage) => {
      await stage.write('a', 1);
      stage.block();
      await stage.write('a', 2);
      expect(await said(stage, REPAIR)).toEqual([3, has('the repair has sent nothing')]);
    }));

  it('says that a direction is not repaired if it cannot be compared', () =>
    onStage({}, async (stage) => {
      await stage.write('a', 1);
      stage.broker('b').end('killed');
      expect(await said(stage, REPAIR)).toEqual([3, has('not repaired. The command has sent 0 messages again')]);
    }));
});

describe('the command that a repair prints', () => {
  it.each([[[0]], [[0, 1]]])('brings each lost message of the partitions %j, and a second run sends nothing', (all) =>
    onStage({ ...DELETING, partitions: all.length, senders: ['a', 'b'] }, async (stage) => {
      await withDoubts(stage, all);
      const command = proposed((await said(stage, `${REPAIR} --yes`))[1]);
      const [code, text] = await said(stage, command);
      expect([code, text]).toEqual([0, has(`${9 * all.length} messages count as missing only because`)]);
      expect(text).toMatch(/Consumers get DUPLICATES.*messages sent again/s);
      expect(await said(stage, command)).toEqual([0, has('no difference')]);
      expect(outcome(stage)).toEqual({ lacking: 0, duplicates: 5 * all.length });
      expect(delivered(stage, 'a')).toHaveLength(9 * all.length);
    }),
  );

  it('keeps its period when it is run after --last has passed the messages', () =>
    onStage(DELETING, async (stage) => {
      await withDoubts(stage);
      const command = proposed((await said(stage, `${REPAIR} --yes --last 4m`))[1]);
      await stage.write('a', 5);
      await pass(600_000);
      await trim(stage);
      expect(await said(stage, command)).toEqual([3, has('5 messages are in doubt')]);
      expect(outcome(stage)).toEqual({ lacking: 0, duplicates: 2 });
    }));

  it('sends nothing without a confirmation, if the first call had no --yes', () =>
    onStage(DELETING, async (stage) => {
      await withDoubts(stage);
      const command = proposed((await said(stage, REPAIR))[1]);
      expect(await said(stage, command)).toEqual([1, expect.stringMatching(/DUPLICATES.*or add --yes/s)]);
      expect(await said(stage, `${command} --yes --dry-run`)).toEqual([1, has('would send 9 messages')]);
      expect(stage.topic('b').ledgers.entries).toEqual([]);
    }));

  it('sends the messages once more after the destination has deleted the new copies, as it has warned', () =>
    onStage(DELETING, async (stage) => {
      const command = `${REPAIR} --yes --assume-missing ${await withDoubts(stage)}`;
      expect((await said(stage, command))[1]).toContain('they are sent once more');
      await trim(stage);
      await stage.call(command);
      expect(outcome(stage)).toEqual({ lacking: 0, duplicates: 4 });
    }));
});

describe('--assume-missing', () => {
  it('sends only the messages of its period, and names the others', () =>
    onStage(DELETING, async (stage) => {
      const period = await withDoubts(stage);
      const { code, said } = await stage.call(`${REPAIR} --yes --json --assume-missing ${period}`);
      expect([code, JSON.parse(said.at(-1) ?? '').items[0].results[0]]).toMatchObject([
        3,
        { missing: 4, assumedMissing: 4, repaired: 4, notCompared: [{ reason: 'deleted', messages: 5 }] },
      ]);
      expect(outcome(stage)).toEqual({ lacking: 0, duplicates: 0 });
    }));

  it('sends a message in chunks once', () =>
    onStage(DELETING, async (stage) => {
      await stage.write('a', 1);
      await pass(60_000);
      await lose(
        stage,
        [0, 1, 2].map((id) => stage.entry({ chunk: { uuid: 'large', count: 3, id, bytes: 27 } })),
      );
      await trim(stage);
      await stage.call(proposed((await said(stage, `${REPAIR} --yes --last 3m`))[1]));
      expect(delivered(stage, 'b')).toEqual(delivered(stage, 'a'));
    }));

  it('sends no message whose copy is in an older ledger of the destination than --last suggests', () =>
    onStage({}, async (stage) => {
      await stage.write('a', 2, 0, { publishedAtMs: Date.now() + 1_200_000 });
      stage.roll('b');
      await pass(1_200_000);
      await stage.write('a', 1);
      const period = periodText({ fromMs: Math.floor(Date.now() / 1_000) * 1_000 - 60_000, toMs: 4e12 });
      expect(await said(stage, `${REPAIR} --yes --last 1m --assume-missing ${period}`)).toEqual([
        0,
        has('no difference'),
      ]);
      expect(outcome(stage)).toEqual({ lacking: 0, duplicates: 0 });
    }));

  it('sends no message whose copy the audit has seen', () =>
    onStage(DELETING, async (stage) => {
      const config = { classicTopics: { [TOPIC]: { audit: true } }, defaults: { auditIntervalSeconds: 10 } };
      stage.program('one', config);
      await pass(40_000);
      await withDoubts(stage);
      expect(await said(stage, `${REPAIR} --yes ${ALWAYS}`, config)).toEqual([0, has('4 messages sent again')]);
      expect(outcome(stage)).toEqual({ lacking: 0, duplicates: 0 });
    }));

  it('leaves a synced standby owing only what the active cluster owes', () =>
    onStage(DELETING, async (stage) => {
      const config = { classicTopics: { [TOPIC]: { subscriptions: ['billing'], active: 'a' } } };
      await withDoubts(stage);
      const source = stage.topic('a');
      source.subscribe('billing', 'earliest');
      source.subscriptions.get('billing')?.acknowledgeUpTo(source.ledgers.entries[2]?.position ?? 0, 'operator');
      stage.program('one', config);
      await pass(60_000);
      const [, text] = await said(stage, `${REPAIR} --yes ${ALWAYS}`, config);
      expect(text).toContain('billing has already acknowledged 3 repaired messages on a');
      await pass(120_000);
      const standby = stage.topic('b');
      const { cursor } = standby.subscriptions.get('billing') ?? expect.unreachable();
      const owed = standby.ledgers.entries.filter(
        ({ position }) => position > cursor.markDelete && cursor.later.get(position) !== 0n,
      );
      expect(owed.flatMap(({ payloads }) => payloads)).toEqual([3, 4, 5, 6, 7, 8].map((id) => `message ${id}`));
    }));

  it.each([`${NAMESPACE}/events`, '--all'])('is refused before any send if %s names a scalable topic', (name) =>
    onStage(DELETING, async (stage) => {
      await withDoubts(stage);
      for (const { controller } of Object.values(stage.brokers)) controller.create(`${NAMESPACE}/events`, 1);
      const config = { topics: { [`${NAMESPACE}/events`]: {} }, classicTopics: { [TOPIC]: {} } };
      await expect(stage.call(`verify ${name} --repair --yes ${ALWAYS}`, config)).rejects.toThrow(
        `${NAMESPACE}/events is a scalable topic or a migration. Nothing was sent`,
      );
      expect(stage.topic('b').ledgers.entries).toEqual([]);
    }),
  );

  it.each([
    [ALWAYS, 'needs --repair'],
    ['--repair --assume-missing 2h', '2h: two times with their zone are needed'],
    ['--repair --assume-missing 2027-01-04T10:00..2027-01-04T11:00', 'with their zone'],
    ['--repair --assume-missing 2027-02-30T10:00Z..2027-03-04T11:00Z', 'two times'],
    ['--repair --assume-missing 2027-01-04T10:00Z..2027-01-04T25:00Z', 'two times'],
    ['--repair --assume-missing 2027-01-04T10:00Z..', 'two times'],
    ['--repair --assume-missing 2027-01-04T10:00Z..2027-01-04T10:30+01:00', 'the earlier time must come first'],
  ])('is refused in the call %s', (flags, fault) => {
    expect(() => parseCall(`verify ${TOPIC} ${flags}`.split(' '), {})).toThrow(fault);
  });
});

describe('a repair that gets a signal', () => {
  it('says how many messages it has sent, and then dies of the signal', () =>
    onStage({ partitions: 1 }, async (stage) => {
      const kill = watchEnd();
      await stage.write('a', 1);
      await stage.drop(600);
      afterCopies(stage, 501, () => process.emit('SIGINT', 'SIGINT'));
      expect((await said(stage, REPAIR))[1]).toMatch(
        /the repair was interrupted, with 5\d\d messages sent again so far/,
      );
      expect(kill.mock.calls).toEqual([[process.pid, 'SIGINT']]);
    }));

  it('runs to its end if only its output is closed', () =>
    onStage({}, async (stage) => {
      const kill = watchEnd();
      await stage.write('a', 1);
      await stage.drop(2);
      afterCopies(stage, 1, () => process.emit('SIGTERM'));
      expect([await said(stage, REPAIR), kill.mock.calls]).toEqual([[0, has('2 messages sent again')], []]);
    }));
});
