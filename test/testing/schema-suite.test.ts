/**
 * Pulsar's translator of schema versions must pass the suite of `SchemaTranslator` with in-memory brokers, and broken translators
 * must fail it.
 */
import { testSchemaTranslator } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import type { SchemaTranslation } from '../../src/supervisor/ports/index.js';
import { verdictOf } from '../support/verdict.js';
import { type Change, inMemory, versionOf } from './schema-translators.js';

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
