/**
 * Acceptance suite for `SchemaTranslator`. Pass `it` or `test` of your test runner, and a `setup` that creates a fresh topic on
 * two clusters for each test. Each failure message names the broken rule.
 */
import type { SchemaTranslation, SchemaTranslator } from '../supervisor/ports/index.js';
import { check, checkEqual, type RegisterTest, type SuiteSetup, testsOf } from './suite/index.js';

/** A schema that the source cluster has registered. */
export interface SourceSchema {
  /** The schema version that entries of the source have in their metadata. */
  readonly version: Uint8Array;
  /** A text that identifies the schema on both clusters. */
  readonly content: string;
}

/** A topic on two clusters, which give different version numbers to the same schema. The source topic has no schema yet. */
export interface SchemaTranslatorSetup extends SuiteSetup {
  readonly translator: SchemaTranslator;
  /** Adds another schema to the source, which the destination accepts. */
  addSchema(): Promise<SourceSchema> | SourceSchema;
  /** Adds a source schema that the destination rejects, and returns its version. Never called in the same test as `addSchema`. */
  addMisfit(): Promise<Uint8Array> | Uint8Array;
  /** Returns the text that identifies the schema with this version on the destination; undefined if there is no such version. */
  stored(version: Uint8Array): Promise<string | undefined> | string | undefined;
  /** Number of schemas on the destination. */
  count(): Promise<number> | number;
  /** Makes the destination unreachable, or reachable again. */
  setReachable(isReachable: boolean): Promise<void> | void;
}

/** Creates a fresh topic on two clusters for one test of `testSchemaTranslator`. */
export type SchemaTranslatorFactory = () => Promise<SchemaTranslatorSetup> | SchemaTranslatorSetup;

const UNKNOWN_VERSION = Uint8Array.of(0, 0, 0, 0, 0, 0, 3, 0xe7);

/** Registers the acceptance tests of a `SchemaTranslator`. */
export function testSchemaTranslator(setup: SchemaTranslatorFactory, test: RegisterTest): void {
  const it = testsOf('SchemaTranslator', setup, test);

  it('each source schema version is translated to the destination version of the same schema, whatever the order of requests', async (made) => {
    const { translator, addSchema, stored } = made;
    const schemas = [await addSchema(), await addSchema(), await addSchema()];
    for (const { version, content } of [...schemas].reverse()) {
      const there = await stored(translated(await translate(translator, version)));
      checkEqual(there, content, 'a version is translated to that of another schema, or to an unknown one');
    }
  });

  it('translating a schema version repeatedly returns the same destination version, and registers the schema only once', async (made) => {
    const { translator, addSchema, count } = made;
    const { version } = await addSchema();
    const before = await count();
    const asked = await Promise.all([1, 2, 3].map(() => translate(translator, version.slice())));
    asked.push(await translate(translator, version));
    const versions = new Set(asked.map((answer) => String(translated(answer))));
    check(versions.size === 1, `one schema has ${versions.size} versions on the destination`);
    const registered = (await count()) - before;
    check(registered <= 1, `one schema is registered ${registered} times`);
  });

  it('a schema that the destination refuses is reported as incompatible, with a reason, and is not registered', async (made) => {
    const { translator, addMisfit, count } = made;
    const version = await addMisfit();
    const before = await count();
    for (let times = 0; times < 2; times++) {
      const answer = await translate(translator, version);
      check(answer.type === 'incompatible', `a schema that the destination refuses is ${answer.type}`);
      check(answer.reason !== '', 'a refused schema has no reason');
    }
    checkEqual(await count(), before, 'a refused schema is registered');
  });

  it('a schema version that does not exist on the source is not translated', async ({
    translator,
    addSchema,
    count,
  }) => {
    await addSchema();
    const before = await count();
    const { type } = await translate(translator, UNKNOWN_VERSION);
    check(type !== 'translated', 'a version that the source does not have is translated');
    checkEqual(await count(), before, 'a version that the source does not have is registered');
  });

  it('translating a schema version returns `unknown` while the destination is unreachable, and succeeds after the outage', async (made) => {
    const { translator, addSchema, stored, setReachable } = made;
    const { version, content } = await addSchema();
    await setReachable(false);
    const { type } = await translate(translator, version);
    check(type === 'unknown', `a version is ${type} while the destination is unreachable`);
    await setReachable(true);
    const again = await translate(translator, version);
    check(again.type === 'translated', `a version is ${again.type} after the destination is reachable again`);
    check(
      (await stored(again.version)) === content,
      'after an outage, a version is translated to that of another schema',
    );
  });
}

async function translate(translator: SchemaTranslator, version: Uint8Array): Promise<SchemaTranslation> {
  try {
    return await translator.translate(version);
  } catch (error) {
    throw new Error(`a translation rejects instead of returning unknown (${String(error)})`);
  }
}

function translated(answer: SchemaTranslation): Uint8Array {
  if (answer.type === 'translated') return answer.version;
  throw new Error(`a version that can be translated is ${answer.type}: ${answer.reason}`);
}
