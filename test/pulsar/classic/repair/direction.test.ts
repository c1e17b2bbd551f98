import { describe, expect, it } from 'vitest';
import { parseEntry } from '../../../../src/modules/entry/index.js';
import type { RepairFacts } from '../../../../src/pulsar/classic/decide/index.js';
import type { RepairOptions } from '../../../../src/pulsar/classic/repair/direction.js';
import { AuditedGaps } from '../../../../src/pulsar/classic/repair/index.js';
import type { SendResult, StoredEntry } from '../../../../src/supervisor/ports/index.js';
import { loadProgress } from '../../../../src/supervisor/runtime/audit/index.js';
import { at, batch, chunk, gapOf, message, NO_LIMITS, NOW_MS, Pair } from '../pair.js';

const REPAIRED = ['one', 'four', 'two', 'three'];
const refusal = (messages: number, words: string) => [{ messages, reason: expect.stringContaining(words) }];

/** The replicator has dropped `two` and `three`. */
function withGap(): Pair {
  const pair = new Pair();
  pair.replicate('one');
  pair.lose('two');
  pair.lose('three');
  pair.replicate('four');
  return pair;
}

describe('a repair beside another writer', () => {
  it('sends nothing if another repair has filled the gaps since it read them, and those copies are deleted', async () => {
    const pair = withGap();
    await pair.audit([gapOf(1, 2)]);
    const overtake = async () => {
      await pair.repair();
      pair.b.log().deleteAll();
      pair.replicate('five');
    };
    const { refused } = await pair.repair({}, { before: overtake });
    expect(pair.b.log().texts).toEqual(['one', 'four', 'two', 'three', 'five']);
    expect(refused).toEqual([
      { messages: 2, reason: expect.stringContaining('has deleted entries during the repair') },
    ]);
  });

  it('counts a copy that arrives after the comparison, and does not send it', async () => {
    const pair = withGap();
    const result = await pair.repair({}, { after: () => pair.copy(pair.a.log().entries[1] as StoredEntry) });
    expect(result).toMatchObject({ result: 'equal', missing: 1, repaired: 1 });
    expect(pair.b.log().texts).toEqual(REPAIRED);
  });

  it('still sends if the destination has only deleted entries from before the comparison', async () => {
    const pair = withGap();
    await pair.audit([gapOf(1, 2)]);
    const trim = () => {
      pair.replicate('five');
      pair.b.log().deleteAll();
    };
    expect(await pair.repair({}, { before: trim })).toMatchObject({ repaired: 2, refused: [] });
  });

  it('sends nothing if the comparison has ended between the chunks of another repair', async () => {
    const pair = new Pair();
    pair.replicate('one');
    const chunks = [0, 1].map((id) => pair.lose(chunk(id, 2)));
    const after = () => pair.copyAsRepair(chunks[1] as StoredEntry);
    expect((await pair.repair({}, { after })).refused).toEqual(refusal(2, 'another repair was sending'));
    expect(pair.sends).toBe(0);
  });
});

describe('a repair', () => {
  it('stores each missing message once in its partition, and closes its producers', async () => {
    const pair = new Pair(2);
    for (const id of [0, 1]) pair.replicate(`kept ${id}`, id);
    for (const id of [0, 1]) pair.lose(`lost ${id}`, id);
    const result = await pair.repair();
    expect(result).toMatchObject({ result: 'equal', missing: 2, repaired: 2, lost: 0, refused: [], acknowledged: [] });
    for (const absent of ['repairable', 'isTtlUnknown', 'doubt']) expect(result).not.toHaveProperty(absent);
    expect(await pair.repair()).not.toHaveProperty('refused');
    expect(pair.b.logs.map(({ texts }) => texts)).toEqual([0, 1].map((id) => [`kept ${id}`, `lost ${id}`]));
    expect(pair.producers).toEqual({ opened: 2, open: 0 });
  });

  it.for([
    ['a dry run', { isDryRun: true }, 2],
    ['a comparison', { ports: undefined }, undefined],
  ] as const)('changes nothing as %s, and names the first missing messages', async ([, options, repairable]) => {
    const pair = withGap();
    await pair.audit([gapOf(1, 2)]);
    const result = await pair.repair({ ...options, maxNamed: 1 });
    expect(result).toMatchObject({ result: 'different', repaired: 0, missingMessages: [{ id: '1:1' }] });
    expect([result.repairable, pair.producers.opened, await pair.gaps()]).toEqual([repairable, 0, [gapOf(1, 2)]]);
  });

  it('counts the sent messages that a subscription has acknowledged, and says if the time to live is hidden', async () => {
    const pair = withGap();
    const acknowledged = new Map([
      ['early', [[undefined, at(1)] as const]],
      ['idle', []],
    ]);
    pair.ports.facts = async () => ({ ...NO_LIMITS, ttlMs: undefined, acknowledged });
    expect(await pair.repair()).toMatchObject({ repaired: 0, refused: refusal(2, 'need a confirmation') });
    expect(await pair.repair({ confirm: async () => true })).toMatchObject({
      isTtlUnknown: true,
      acknowledged: [{ subscription: 'early', messages: 1 }],
    });
  });

  it('names no more messages of a batch than it may', async () => {
    const pair = withGap();
    pair.lose(batch(['x', 'y']));
    expect((await pair.repair({ maxNamed: 3 })).missingMessages?.map(({ key }) => key)).toEqual([null, null, 'x']);
  });

  it('leaves a message whose copy has another content', async () => {
    const pair = new Pair();
    pair.copy({ ...pair.lose('one'), bytes: message('other') });
    expect(await pair.repair()).toMatchObject({ result: 'different', refused: refusal(1, 'another content') });
    expect(pair.sends).toBe(0);
  });

  it('sends with the schema version of the destination, and refuses a message whose schema it lacks', async () => {
    const pair = withGap();
    for (const version of [1, 2]) pair.lose(message('typed', { schemaVersion: Uint8Array.of(version) }));
    pair.ports.schemas.translate = async ([version]) =>
      version === 2 ? { type: 'translated', version: Uint8Array.of(9) } : { type: 'unknown', reason: 'no schema' };
    expect(await pair.repair()).toMatchObject({ repaired: 3, refused: refusal(1, 'no schema') });
    expect(parseEntry((pair.b.log().entries.at(-1) as StoredEntry).bytes).metadata.schemaVersion?.[0]).toBe(9);
  });
});

describe('a repair that would do harm', () => {
  const facts = (more: Partial<RepairFacts>) => ({ facts: async () => ({ ...NO_LIMITS, ...more }) });

  it.for([
    [
      'the replicator may still send',
      { replicator: async () => ({ isConnected: false, oldestMs: 0 }) },
      'not connected',
    ],
    ['the quota is too small', facts({ quota: { bytes: 10, ageMs: 0 } }), 'backlog quota'],
    ['the messages would expire', facts({ ttlMs: 1 }), 'time to live'],
    ['a cluster fails', { facts: () => Promise.reject(new Error('down')) }, 'down'],
    [
      'another repair is connected',
      { open: async () => ({ type: 'fenced', reason: 'busy' }) as const },
      'another repair',
    ],
    ['no producer is admitted', { open: async () => ({ type: 'unauthorized', reason: '' }) as const }, 'admits no'],
  ] as const)('stores nothing and keeps the gap if %s', async ([, ports, words]) => {
    const pair = withGap();
    await pair.audit([gapOf(1, 2)]);
    Object.assign(pair.ports, ports);
    expect(await pair.repair()).toMatchObject({ result: 'different', repaired: 0, refused: refusal(2, words) });
    expect([pair.producers.opened, await pair.gaps()]).toEqual([0, [gapOf(1, 2)]]);
  });

  it('waits for a replicator whose oldest send is from before the comparison', async () => {
    const pair = withGap();
    pair.ports.replicator = async () => ({ isConnected: true, backlog: 0, oldestMs: 2_000 });
    expect((await pair.repair()).repaired).toBe(2);
    pair.lose('five');
    pair.ports.replicator = async () => ({ isConnected: true, backlog: 0, oldestMs: 60_000 });
    expect((await pair.repair()).refused).toEqual(refusal(1, 'waits for answers'));
  });

  it('sends the harmless messages beside the refused ones', async () => {
    const pair = withGap();
    pair.lose(message('keyed', { partitionKey: 'k' }));
    Object.assign(pair.ports, facts({ isCompacted: true }));
    expect(await pair.repair()).toMatchObject({ result: 'different', repaired: 2, refused: refusal(1, 'compacted') });
    expect(pair.b.log().texts).toEqual(REPAIRED);
  });

  it('reports the messages that the source deletes before they are sent', async () => {
    const pair = withGap();
    expect((await pair.repair({}, { after: () => pair.a.log().deleteAll() })).refused).toEqual(refusal(2, 'deleted'));
  });
});

describe('the plan of a repair', () => {
  const yes = { confirm: async () => true };

  /** The gap `zero` has no older copy. */
  function withUnproven(partitions = 1): Pair {
    const pair = new Pair(partitions);
    for (let id = 0; id < partitions; id++) {
      pair.lose('zero', id);
      pair.replicate('one', id);
      pair.lose(batch(['x', 'y']), id);
    }
    return pair;
  }

  it('is shown once for all partitions before any producer opens, and only the harmless part is sent without a yes', async () => {
    const pair = withUnproven(2);
    const shown: unknown[] = [];
    const confirm: RepairOptions['confirm'] = async ({ messages, unconfirmed, consequences }) => {
      shown.push([messages, unconfirmed, consequences.map(({ code }) => code), pair.producers.opened]);
      return false;
    };
    expect(await pair.repair({ confirm })).toMatchObject({ repaired: 4, refused: refusal(2, '--yes') });
    expect(await pair.repair({ confirm, isDryRun: true })).toMatchObject({
      repairable: 2,
      consequences: [{ code: 'unproven', messages: 2, needsConfirmation: true }],
    });
    expect(await pair.repair(yes)).toMatchObject({ result: 'equal', repaired: 2 });
    await pair.repair({ confirm });
    expect(shown).toEqual([[6, 2, ['unproven'], 0]]);
  });

  it('takes the record of the audit as a proof, but not an older copy that a repair has sent', async () => {
    const pair = new Pair();
    pair.copyAsRepair(pair.lose('zero'));
    pair.lose('one');
    pair.replicate('two');
    expect([(await pair.repair()).repaired, pair.producers.opened]).toEqual([0, 0]);
    await pair.audit([gapOf(1)]);
    expect((await pair.repair()).repaired).toBe(1);
  });

  it.for([
    ['first', 0, 0],
    ['last', 2, 1],
  ] as const)('proves the %s chunk of the oldest message only by a copy before it', async ([, lost, repaired]) => {
    const pair = new Pair();
    for (const id of [0, 1, 2]) pair[id === lost ? 'lose' : 'replicate'](chunk(id, 3));
    expect((await pair.repair()).repaired).toBe(repaired);
  });

  it.for([
    ['a time to live', { facts: async () => ({ ...NO_LIMITS, ttlMs: 5_000 }) }, 'has changed since it was shown'],
    ['a later schema', { standing: async () => 'older' as const }, 'their schema is older'],
  ] as const)('does not cover %s that comes during the question', async ([, ports, words]) => {
    const pair = new Pair();
    pair.lose(message('typed', { schemaVersion: Uint8Array.of(1) }));
    const confirm = async () => {
      pair.nowMs += 1_000;
      return Boolean(Object.assign(pair.ports, ports));
    };
    expect([(await pair.repair({ confirm })).refused, pair.producers.opened]).toEqual([refusal(1, words), 0]);
  });
});

describe('a repair whose first send fails', () => {
  it.for([
    ['is stored without a receipt', 'ambiguous', 2, REPAIRED],
    ['is not stored', 'unavailable', 2, ['one', 'four', 'three', 'two']],
    ['is rejected', 'rejected', 1, ['one', 'four', 'three']],
    ['is too large', 'tooLarge', 1, ['one', 'four', 'three']],
  ] as const)('stores nothing twice if that send %s', async ([, type, repaired, texts]) => {
    const pair = withGap();
    pair.answer = (send) => (send === 0 ? { type, reason: 'no' } : { type: 'stored' }) as SendResult;
    const refused = repaired === 2 ? [] : refusal(1, 'refuses them: no');
    expect(await pair.repair()).toMatchObject({ missing: 2, repaired, refused });
    expect([pair.b.log().texts.toSorted(), pair.producers.open]).toEqual([texts.toSorted(), 0]);
  });

  it('goes on for as long as its attempts settle messages', async () => {
    const pair = new Pair();
    pair.replicate('one');
    // Each is smaller than the last, so no refusal can be foreseen.
    for (let i = 12; i > 0; i--) pair.lose(message('', { properties: [['padding', 'x'.repeat(i)]] }));
    pair.lose('small');
    const { open } = pair.ports;
    let isFirst = true;
    pair.ports.open = (...given) => {
      isFirst = true;
      return open(...given);
    };
    pair.answer = () => {
      if (pair.producers.opened > 12) return { type: 'stored' };
      const type = isFirst ? 'rejected' : 'unavailable';
      isFirst = false;
      return { type, reason: 'no' } as SendResult;
    };
    expect(await pair.repair()).toMatchObject({ repaired: 1, refused: refusal(12, 'refuses them') });
  });

  it('gives up after ten attempts, and notes that the gap can have copies', async () => {
    const pair = withGap();
    await pair.audit([gapOf(1, 2)]);
    pair.answer = () => ({ type: 'unavailable', reason: 'down' });
    expect((await pair.repair()).refused).toEqual(refusal(2, 'after 10 failed sends: down'));
    expect(await pair.gaps()).toEqual([gapOf(1, 2, { copies: { after: at(1) } })]);
  });
});

describe('the gaps of the audit', () => {
  const begun = { copies: { after: at(0) } };

  it.for([
    ['comparable', {}, 0, undefined, { result: 'equal', repaired: 2, lost: 0 }],
    ['comparable', begun, undefined, 0, { result: 'equal', repaired: 2, lost: 0 }],
    ['partlyDeleted', {}, 1, undefined, { result: 'cannotTell', repaired: 1, lost: 2 }],
    ['deleted', {}, 2, undefined, { result: 'different', missing: 2, repaired: 0, lost: 2 }],
    ['uncertain', begun, undefined, 1, { result: 'cannotTell', repaired: 0, lost: 0 }],
  ] as const)('a %s gap (case %#) is closed only if it is comparable', async ([state, more, onA, onB, expected]) => {
    const pair = withGap();
    await pair.audit([gapOf(1, 2, more)]);
    pair.a.log().deletedUpTo = onA === undefined ? undefined : at(onA);
    pair.b.log().deletedUpTo = onB === undefined ? undefined : at(onB);
    expect(await (await AuditedGaps.load(pair.direction, pair.reading)).withStates()).toMatchObject([{ state }]);
    expect(await pair.repair()).toMatchObject(expected);
    expect(await pair.gaps()).toHaveLength(state === 'comparable' ? 0 : 1);
  });

  it.for([
    ['of recent messages leaves the gap open', { sinceMs: NOW_MS }, 1],
    ['without the setting audit closes the gap too', { isAudited: false }, 0],
  ] as const)('a repair %s', async ([, options, gaps]) => {
    const pair = withGap();
    await pair.audit([gapOf(1, 2)]);
    expect([(await pair.repair(options)).repaired, (await pair.gaps()).length]).toEqual([2, gaps]);
  });

  it.for([
    ['neither cluster', undefined, 1, 1],
    ['the source', 'a', 0, 0],
    ['the destination', 'b', 1, 0],
  ] as const)('prove only what is left of them if %s has a new topic', async ([, cluster, gaps, confirmed]) => {
    const pair = withGap();
    await pair.audit([gapOf(1, 2)]);
    if (cluster !== undefined) pair[cluster].createdAtMs++;
    const audit = await AuditedGaps.load(pair.direction, pair.reading);
    expect([audit.gaps.length, audit.confirmed.size]).toEqual([gaps, confirmed]);
  });

  it('are accepted as a command has seen them, without the later findings', async () => {
    const pair = withGap();
    const counts = { missing: 0, changed: 1, extra: 0, outOfOrder: 0, unexamined: 0, example: 'there' };
    await pair.audit([gapOf(1)], { differences: { ...counts, atMs: 1 } });
    const audit = await AuditedGaps.load(pair.direction, pair.reading);
    await pair.audit([gapOf(1), gapOf(2)], { differences: { ...counts, atMs: 2 } });
    await audit.accept();
    const left = await loadProgress(pair.b.store);
    expect([left?.gaps, left?.differences?.atMs, left?.confirmedAfter]).toEqual([[gapOf(2)], 2, undefined]);
    await (await AuditedGaps.load(pair.direction, pair.reading)).accept();
    expect((await AuditedGaps.load(pair.direction, pair.reading)).description).toBeUndefined();
  });

  it('stop the repair if they cannot be read, but are not read before an audit has begun', async () => {
    const pair = withGap();
    pair.b.store.load = () => Promise.reject(new Error('down'));
    expect((await pair.repair({ isDryRun: true })).repairable).toBe(2);
    pair.b.keepers.set('from-a', 1);
    await expect(pair.repair()).rejects.toThrow('the findings of the audit cannot be read: down');
  });
});
