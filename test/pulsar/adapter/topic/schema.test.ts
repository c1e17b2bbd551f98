/** Tests the translation of schema versions between two Pulsar clusters. */
import { describe, expect, it } from 'vitest';
import type { GetSchemaResult, RegisterSchemaResult } from '../../../../src/pulsar/adapter/protocol/index.js';
import { schemaTranslator } from '../../../../src/pulsar/adapter/topic/schema.js';
import { ModelBroker } from '../model-broker.js';

const SCHEMA = { name: 'x', type: 2, data: Uint8Array.of(1), properties: [] };
const FOUND: GetSchemaResult = { type: 'found', schema: SCHEMA, version: undefined };
const UNREACHABLE = { type: 'unreachable', reason: 'no answer' } as const;
const refused = (code: number) => ({ type: 'refused', code, message: 'no' }) as const;
const version = (n: number) => Uint8Array.of(0, 0, 0, 0, 0, 0, 0, n);
const registered = (n: number) => ({ type: 'registered', version: version(n) }) as const;

function translator(gets: GetSchemaResult[], registers: RegisterSchemaResult[]) {
  const asked = { gets: 0, registers: 0 };
  const client = new ModelBroker().client();
  const source = {
    client: { ...client, getSchema: async () => gets[asked.gets++] ?? UNREACHABLE },
    topic: 'topic://public/default/x',
  };
  const destination = {
    client: {
      ...client,
      getSchema: async () => refused(11),
      getOrCreateSchema: async () => registers[asked.registers++] ?? UNREACHABLE,
    },
    topic: async () => 'segment://public/default/x/0000-ffff-0',
  };
  return { asked, translate: schemaTranslator(source, destination).translate };
}

describe('schemaTranslator', () => {
  it('concurrent calls share one answer, and a later call asks both clusters again', async () => {
    const { asked, translate } = translator([FOUND, FOUND], [registered(7), registered(8)]);
    const results = await Promise.all([translate(version(0)), translate(version(0))]);
    for (const result of results) expect(result).toEqual({ type: 'translated', version: version(7) });
    expect(asked).toEqual({ gets: 1, registers: 1 });
    expect(await translate(version(0))).toEqual({ type: 'translated', version: version(8) });
  });

  it.each([
    ['all of them', [1, 2, 3, 4], [], [1, 2, 3, 4]],
    ['only those after a deletion', [1, 0, 3, 4], [], [3, 4]],
    ['only those after the last one that the destination has', [1, 2, 3, 4], [2], [2, 3, 4]],
  ])('of the versions before that of a message, it registers %s', async (_, ofSource, ofDestination, wanted) => {
    const clientOf = (types: number[]) => ({
      ...new ModelBroker().client(),
      async getSchema(_: string, at: Uint8Array = version(types.length - 1)) {
        const type = types[Number(at[7])];
        return type === undefined ? refused(11) : { ...FOUND, schema: { ...SCHEMA, type }, version: at };
      },
      getOrCreateSchema: async (_: string, { type }: { type: number }) => registered(types.push(type) - 1),
    });
    const { translate } = schemaTranslator(
      { client: clientOf(ofSource), topic: 'topic://public/default/x' },
      { client: clientOf(ofDestination), topic: async () => 'segment://public/default/x/0000-ffff-0' },
    );

    expect(await translate(version(3))).toEqual({ type: 'translated', version: version(wanted.length - 1) });
    expect(ofDestination).toEqual(wanted);
  });

  it.each([
    ['the versions cannot be read', [FOUND, UNREACHABLE], [registered(7)], 0],
    ['an earlier one gets no answer', [FOUND, FOUND, FOUND], [UNREACHABLE, registered(7)], 1],
  ])('a later version is not registered first if %s', async (_, gets, answers, registers) => {
    const { asked, translate } = translator(gets, answers);
    expect(await translate(version(1))).toMatchObject({ type: 'unknown' });
    expect(asked.registers).toBe(registers);
  });

  it('an earlier version whose ledger is lost does not hold up a later one', async () => {
    const lost = { ...refused(0), message: 'No such ledger exists on Metadata Server -  ledger=3' };
    const { translate } = translator([FOUND, FOUND, lost], [registered(7)]);
    expect(await translate(version(1))).toEqual({ type: 'translated', version: version(7) });
  });

  it('a version whose schema the source has deleted keeps its last translation', async () => {
    const { translate } = translator([FOUND, refused(11)], [registered(7)]);
    await translate(version(0));
    expect(await translate(version(0))).toEqual({ type: 'translated', version: version(7) });
  });

  it('if the destination refuses a schema, or the source does not have it, the schema counts as incompatible', async () => {
    const at = translator([FOUND], [refused(18)]);
    expect(await at.translate(version(0))).toMatchObject({ type: 'incompatible' });
    expect(await translator([refused(11)], []).translate(version(0))).toMatchObject({ type: 'incompatible' });
  });

  it('if the schema version could not be translated, the next call tries again', async () => {
    const { translate } = translator(
      [UNREACHABLE, refused(4), FOUND, FOUND],
      [refused(6), { type: 'registered', version: version(3) }],
    );
    for (let i = 0; i < 3; i++) expect(await translate(version(0))).toMatchObject({ type: 'unknown' });
    expect(await translate(version(0))).toEqual({ type: 'translated', version: version(3) });
  });
});
