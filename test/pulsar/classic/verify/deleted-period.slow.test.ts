/** `verify --last` of a classic topic on brokers without a retention, as Pulsar's defaults have it. */
import { expect, it } from 'vitest';
import { NAMESPACE, onStage, pass, type Stage, TOPIC } from '../stage.js';
import { AUDITED, codesOf, DELETING, started } from './audit-scene.js';

const LAST_HOUR = `verify ${TOPIC} --last 1h`;

/** The replicator loses messages, and the clusters delete them. Later messages arrive. */
async function loseAndDelete(stage: Stage, clusters: readonly string[]): Promise<void> {
  await stage.write('a', 2);
  await stage.drop(5);
  await stage.write('a', 1);
  for (const name of clusters) stage.roll(name);
  await pass(60_000);
  await stage.write('a', 2);
}

it.each([[['a']], [['a', 'b']]])(
  'verify cannot tell after a loss that %j deleted, and its advice gives a verdict',
  (clusters) =>
    onStage(DELETING, async (stage) => {
      await loseAndDelete(stage, clusters);
      const { code, said } = await stage.call(LAST_HOUR);
      expect([code, said[1]]).toEqual([3, expect.stringContaining('covers only the messages from 20')]);
      const advised = await stage.call(/isthmus (verify .* --last \d+s)/.exec(said.join('\n'))?.[1] ?? '');
      expect([advised.code, advised.said[0]]).toEqual([0, expect.stringContaining('equal: 2 messages compared')]);
    }),
);

it('a retention that is set after the deletion does not make the period equal', () =>
  onStage(DELETING, async (stage) => {
    await loseAndDelete(stage, ['a', 'b']);
    const retention = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
    for (const name of ['a', 'b']) {
      const { namespaces } = stage.broker(name).disk;
      namespaces.set(NAMESPACE, { ...namespaces.get(NAMESPACE), retention });
    }
    expect((await stage.call(LAST_HOUR)).code).toBe(3);
  }));

it('verify of a pattern cannot tell if the source has deleted all messages of the period, until the period is over', () =>
  onStage(DELETING, async (stage) => {
    await stage.drop(5);
    stage.roll('a');
    const ofPattern = async () => (await stage.call(`verify ${NAMESPACE}/* --last 1m`)).code;
    expect(await ofPattern()).toBe(3);
    await pass(61_000);
    expect(await ofPattern()).toBe(0);
  }));

it('a new topic that has deleted nothing is equal for a period that begins before it', () =>
  onStage({ ...DELETING, partitions: 2 }, async (stage) => {
    await stage.write('a', 2);
    expect((await stage.call(LAST_HOUR)).code).toBe(0);
  }));

it('an audit excuses the deleted messages of the time in which it ran, also right after a ledger has closed', () =>
  onStage(DELETING, async (stage) => {
    const supervisor = await started();
    await pass(60_000);
    for (let ledgers = 0; ledgers < 2; ledgers++) {
      await stage.write('a', 3);
      await pass(35_000);
      for (const name of ['a', 'b']) stage.roll(name);
    }
    const { code, said } = await stage.call(`verify ${TOPIC} --last 2m`, AUDITED);
    expect([code, said.at(-1), codesOf(supervisor)]).toEqual([0, expect.stringContaining('equal: 0 messages'), []]);
    expect((await stage.call(LAST_HOUR, AUDITED)).code).toBe(3);
  }));

it('an audit does not excuse a period with a loss that an operator has accepted', () =>
  onStage(DELETING, async (stage) => {
    await started();
    await pass(120_000);
    await loseAndDelete(stage, []);
    expect((await stage.call(`accept-loss ${TOPIC} --yes`, AUDITED)).code).toBe(0);
    await pass(30_000);
    for (const name of ['a', 'b']) stage.roll(name);
    expect((await stage.call(`verify ${TOPIC} --last 3m`, AUDITED)).code).toBe(3);
  }));
