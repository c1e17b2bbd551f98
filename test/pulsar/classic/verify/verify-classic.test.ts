import { describe, expect, it } from 'vitest';
import { encodeFields, joinBuffers } from '../../../../src/modules/entry/index.js';
import { replicationOf } from '../../../../src/pulsar/classic/topics/classic-topics.js';
import { coveredBy, verifyReplicated } from '../../../../src/pulsar/classic/verify/index.js';
import type { ClassicVerification } from '../../../../src/pulsar/classic/verify/verify-classic.js';
import { type DirectionVerdict, verifyClassicTopic } from '../../../../src/pulsar/classic/verify/verify-classic.js';
import { batch, ENCRYPTED, gapOf, message, NOW_MS, Pair, TOPIC } from '../pair.js';

/** The verdict on the direction from `a` to `b`. */
async function verdictOn(pair: Pair, more: Partial<ClassicVerification> = {}): Promise<DirectionVerdict | undefined> {
  const clusters = new Map([pair.a, pair.b].map((cluster) => [cluster.name, cluster]));
  const verdicts = verifyClassicTopic({
    ...{ topic: TOPIC, clusters, needsMessages: true, reading: pair.reading },
    found: { ...(await replicationOf(clusters, TOPIC)), policies: new Map() },
    isNamed: ({ from }) => from === 'a',
    compare: () => pair.repair({ ports: undefined }),
    ...more,
  });
  for await (const verdict of verdicts) return verdict;
  return undefined;
}

/** The source has these entries only in its compacted view. */
function compacted(replicated: readonly Uint8Array[], lost: readonly Uint8Array[] = []): Pair {
  const pair = new Pair();
  for (const bytes of replicated) pair.replicate(bytes);
  for (const bytes of lost) pair.lose(bytes);
  pair.a.log().view = pair.a.log().kept;
  pair.a.log().deleteAll();
  return pair;
}

const keyed = (partitionKey: string) => message('value', { partitionKey });
const encrypted = batch(['hidden'], ENCRYPTED);

describe('the verdict on a compacted view', () => {
  it('is "equal" if the destination has each key', async () => {
    expect((await verdictOn(compacted([keyed('x'), keyed('y')])))?.result).toMatchObject({
      result: 'equal',
      compactedKeys: { compared: 2, missing: 0, unread: 0 },
    });
  });

  const outer = { producerName: 'app', sequenceId: 0n, publishTimeMs: NOW_MS };
  const deletion = { payload: new Uint8Array(0), partitionKey: 'y' };

  it.each([
    ['an empty message', message('', { partitionKey: 'y' })],
    ['a null value', message('ciphertext', { partitionKey: 'y', nullValue: true, ...ENCRYPTED })],
    ['an empty message of a batch', joinBuffers(encodeFields([deletion], { outer, compression: 'none', codecs: {} }))],
  ])('is "equal" if only the view of the source has %s, which deletes its key', async (_, entry) => {
    expect((await verdictOn(compacted([keyed('x')], [entry])))?.result).toMatchObject({
      result: 'equal',
      compactedKeys: { compared: 1, missing: 0, unread: 0 },
    });
  });

  it('is "cannot tell" if an entry cannot be opened, although all other keys are there', async () => {
    expect((await verdictOn(compacted([keyed('x')], [encrypted])))?.result).toMatchObject({
      result: 'cannotTell',
      compactedKeys: { compared: 1, missing: 0, unread: 1 },
    });
  });

  it('is "cannot tell" if no entry can be opened, also where an empty source would not count', async () => {
    const verdict = await verdictOn(compacted([], [encrypted]), { needsMessages: false });
    expect(verdict?.result?.result).toBe('cannotTell');
  });

  it('is "different" if a key is missing, also beside an entry that cannot be opened', async () => {
    expect((await verdictOn(compacted([], [keyed('x'), encrypted])))?.result?.result).toBe('different');
  });
});

describe('the verdict on a source without messages', () => {
  function emptied(): Pair {
    const pair = new Pair();
    pair.replicate('one');
    pair.a.log().deleteAll();
    return pair;
  }

  it.each([
    ['never had one', () => new Pair(), true, 'equal'],
    ['has deleted them, under a pattern', emptied, false, 'equal'],
    ['has deleted them, and is named', emptied, true, 'cannotTell'],
  ])('a source that %s', async (_, pairOf, needsMessages, expected) => {
    const verdict = await verdictOn(pairOf(), { needsMessages });
    expect(verdict?.result?.result).toBe(expected);
    expect(verdict?.coverage.type === 'notApplicable').toBe(expected === 'equal');
    expect(verdict?.result).not.toHaveProperty('doubtCode');
  });

  it('does not depend on the words of the doubt', async () => {
    const pair = emptied();
    const compare = async () => ({ ...(await pair.repair({ ports: undefined })), doubt: 'in other words' });
    expect((await verdictOn(pair, { needsMessages: false, compare }))?.coverage.type).toBe('notApplicable');
  });

  it('stays "cannot tell" if the audit adds another doubt', async () => {
    const pair = emptied();
    pair.b.log().deleteAll();
    await pair.audit([gapOf(1, 1, { copies: { after: undefined } })]);
    expect((await verdictOn(pair, { needsMessages: false }))?.result?.result).toBe('cannotTell');
  });
});

describe('the verdict on a direction without a replicator', () => {
  /** The policy of `a` still names `b`. */
  async function stopped(pair: Pair) {
    pair.a.destinations = [];
    const found = await replicationOf(new Map([pair.a, pair.b].map((one) => [one.name, one])), TOPIC);
    const compare: ClassicVerification['compare'] = (direction) => verifyReplicated(direction, ['a'], pair.reading);
    return verdictOn(pair, { found: { ...found, policies: new Map([['a', ['a', 'b']]]) }, compare });
  }

  it.for([
    ['cannotTell', 'replicate'],
    ['different', 'lose'],
  ] as const)('is %s, and never "equal"', async ([result, write]) => {
    const pair = new Pair();
    pair.replicate('one');
    pair[write]('two');
    expect((await stopped(pair))?.result).toMatchObject({ result, noReplicator: expect.any(String) });
  });
});

it('a direction whose comparison fails counts as not checked', async () => {
  const verdict = await verdictOn(new Pair(), { compare: () => Promise.reject(new Error('down')) });
  expect(verdict && coveredBy([verdict])).toEqual([{ type: 'notChecked', reason: 'down' }]);
});
