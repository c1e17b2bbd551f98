/**
 * Pulsar's translator of schema versions must pass the suite of `SchemaTranslator` with in-memory brokers, and broken translators
 * must fail it.
 */
import { type SchemaTranslatorSetup, testSchemaTranslator } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { SERVER_ERROR, type TopicSchema } from '../../src/adapters/pulsar/protocol/index.js';
import { schemaTranslator } from '../../src/adapters/pulsar/topic/schema.js';
import type { SchemaTranslation, SchemaTranslator } from '../../src/ports/index.js';
import { ModelBroker } from '../adapters/pulsar/model-broker.js';
import { verdictOf } from '../support/verdict.js';

const SOURCE = 'topic://public/default/x';
const DESTINATION = 'segment://public/default/x/0000-ffff-0';
const MISFIT = 'misfit';
const UNREACHABLE = { type: 'unreachable', reason: 'no answer' } as const;

class Schemas {
  readonly all: string[] = [];
  isDown = false;

  get client() {
    const refused = (code: number) => ({ type: 'refused', code, message: 'no' }) as const;
    return {
      ...new ModelBroker().client(),
      getSchema: async (_: string, version = versionOf(Math.max(0, this.all.length - 1))) => {
        const content = this.at(version);
        if (this.isDown) return UNREACHABLE;
        return content === undefined
          ? refused(SERVER_ERROR.topicNotFound)
          : ({ type: 'found', schema: schemaOf(content), version } as const);
      },
      getOrCreateSchema: async (_: string, { data }: TopicSchema) => {
        if (this.isDown) return UNREACHABLE;
        const content = new TextDecoder().decode(data);
        if (content === MISFIT) return refused(SERVER_ERROR.incompatibleSchema);
        return { type: 'registered', version: this.add(content) } as const;
      },
    };
  }

  add(content: string): Uint8Array {
    if (!this.all.includes(content)) this.all.push(content);
    return versionOf(this.all.indexOf(content));
  }

  at(version: Uint8Array): string | undefined {
    return this.all[Number(Buffer.from(version).readBigUInt64BE())];
  }
}

function schemaOf(content: string): TopicSchema {
  return { name: 'x', type: 2, data: new TextEncoder().encode(content), properties: [] };
}

function versionOf(number: number): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(number));
  return new Uint8Array(bytes);
}

type Change = (
  good: SchemaTranslator,
  schemas: { readonly source: Schemas; readonly destination: Schemas },
) => SchemaTranslator;

function inMemory(change: Change = (good) => good): SchemaTranslatorSetup {
  const [source, destination] = [new Schemas(), new Schemas()];
  destination.add('its own');
  const good = schemaTranslator(
    { client: source.client, topic: SOURCE },
    { client: destination.client, topic: async () => DESTINATION },
  );
  let made = 0;
  return {
    translator: change(good, { source, destination }),
    addSchema() {
      const content = `schema ${made++}`;
      return { version: source.add(content), content };
    },
    addMisfit: () => source.add(MISFIT),
    stored: (version) => destination.at(version),
    count: () => destination.all.length,
    setReachable(isReachable) {
      destination.isDown = !isReachable;
    },
  };
}

describe('SchemaTranslator between brokers in memory', () => testSchemaTranslator(inMemory, it));

const translating = (change: (answer: SchemaTranslation) => SchemaTranslation): Change => {
  return ({ translate }) => ({ translate: async (version) => change(await translate(version)) });
};

it.each<[string, Change, RegExp]>([
  [
    'that does not change versions',
    () => ({ translate: async (version) => ({ type: 'translated', version }) }),
    /a version is translated to that of another schema/,
  ],
  [
    'that returns the next version',
    translating((answer) => {
      if (answer.type !== 'translated') return answer;
      return { type: 'translated', version: answer.version.map((byte, i) => byte + Number(i === 7)) };
    }),
    /a version is translated to that of another schema/,
  ],
  [
    'that caches by object identity',
    ({ translate }, { destination }) => {
      const known = new WeakMap<Uint8Array, Promise<SchemaTranslation>>();
      const anew = async (version: Uint8Array): Promise<SchemaTranslation> => {
        const answer = await translate(version);
        if (answer.type !== 'translated') return answer;
        const content = destination.at(answer.version) ?? '';
        return { type: 'translated', version: versionOf(destination.all.push(content) - 1) };
      };
      return {
        translate: (version) => {
          const answer = known.get(version) ?? anew(version);
          known.set(version, answer);
          return answer;
        },
      };
    },
    /one schema has 4 versions on the destination/,
  ],
  [
    'that registers a schema again',
    ({ translate }, { destination }) => ({
      translate: async (version) => {
        const answer = await translate(version);
        if (answer.type === 'translated') destination.all.push(destination.at(answer.version) ?? '');
        return answer;
      },
    }),
    /one schema is registered 5 times/,
  ],
  [
    'that reports a refused schema as unknown',
    translating((answer) => (answer.type === 'incompatible' ? { ...answer, type: 'unknown' } : answer)),
    /a schema that the destination refuses is unknown/,
  ],
  [
    'that gives no reason',
    translating((answer) => (answer.type === 'incompatible' ? { ...answer, reason: '' } : answer)),
    /a refused schema has no reason/,
  ],
  [
    'that registers refused schemas',
    ({ translate }, { destination }) => ({
      translate: async (version) => {
        const answer = await translate(version);
        if (answer.type === 'incompatible') destination.add('refused');
        return answer;
      },
    }),
    /a refused schema is registered/,
  ],
  [
    'that does not change a version that the source does not have',
    ({ translate }, { source }) => ({
      translate: async (version) =>
        source.at(version) === undefined ? { type: 'translated', version } : translate(version),
    }),
    /a version that the source does not have is translated/,
  ],
  [
    'that registers a schema for an unknown version',
    ({ translate }, { source, destination }) => ({
      translate: async (version) => {
        if (source.at(version) === undefined) destination.add('');
        return translate(version);
      },
    }),
    /a version that the source does not have is registered/,
  ],
  [
    'that rejects if the destination is unreachable',
    translating((answer) => {
      if (answer.type === 'unknown') throw new Error(answer.reason);
      return answer;
    }),
    /a translation rejects instead of returning unknown/,
  ],
  [
    'that reports an unreachable destination as incompatible',
    translating((answer) => (answer.type === 'unknown' ? { ...answer, type: 'incompatible' } : answer)),
    /a version is incompatible while the destination is unreachable/,
  ],
  [
    'that caches failures',
    ({ translate }) => {
      const known = new Map<string, Promise<SchemaTranslation>>();
      return {
        translate: (version) => {
          const answer = known.get(String(version)) ?? translate(version);
          known.set(String(version), answer);
          return answer;
        },
      };
    },
    /a version is unknown after the destination is reachable again/,
  ],
  [
    'that returns another version after an outage',
    ({ translate }, { destination }) => {
      let hasFailed = false;
      return {
        translate: async (version) => {
          const answer = await translate(version);
          hasFailed ||= answer.type === 'unknown' && destination.isDown;
          return hasFailed && answer.type === 'translated' ? { type: 'translated', version: versionOf(0) } : answer;
        },
      };
    },
    /after an outage, a version is translated to that of another schema/,
  ],
])('the SchemaTranslator suite rejects a translator %s', async (_, change, rule) => {
  expect(await verdictOf((test) => testSchemaTranslator(() => inMemory(change), test))).toMatch(rule);
});

it('the SchemaTranslator suite accepts a correct translator', async () => {
  expect(await verdictOf((test) => testSchemaTranslator(inMemory, test))).toBe('accepted');
});
