/** The Avro recipe, in a folder with its packages, on a real registry. Confluent's serializer makes the good records. */
import { execFile } from 'node:child_process';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { promisify } from 'node:util';
import fc from 'fast-check';
import type { KafkaRecord } from 'isthmus/adapters/kafka';
import { openPostgresDestination } from 'isthmus/adapters/postgres';
import { forwardTopic, type TopicShard } from 'isthmus/forwarding';
import type pg from 'pg';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import * as foreignKey from '../../../../examples/postgres/foreign-key.js';
import { onRejected, startsEmpty } from '../../../../examples/postgres/mirror.js';
import { installRecipePackages } from '../../../../scripts/postgres/recipe-packages.js';
import { type SchemaRegistry, startSchemaRegistry } from '../../../../scripts/postgres/schema-registry.js';
import { poolOf, Stage } from '../destination-stage.js';
import { RECIPE_TABLES, REFILL_MIRROR } from '../manual-sql.js';
import { type Fault, startRegistryProxy } from './registry-proxy.js';

/** The project has no types for the packages of the recipe. */
interface Recipe {
  readonly Schemas: new (config: object, subject: string) => unknown;
  write(client: pg.PoolClient, records: readonly KafkaRecord[], schemas: unknown): Promise<void>;
}
interface Confluent {
  readonly SchemaRegistryClient: new (config: object) => { register(subject: string, info: object): Promise<number> };
  readonly AvroSerializer: new (
    client: unknown,
    part: 'VALUE',
    config: object,
  ) => { serialize(topic: string, value: unknown): Promise<Buffer> };
}

const stage = new Stage();
const SUBJECT = 'customers-value';
const NAME = { name: 'name', type: 'string' };
const POINTS = { name: 'points', type: 'long', default: 0 };
const customerWith = (...fields: object[]) => ({ type: 'record', name: 'Customer', fields: [NAME, ...fields] });

let folder: string;
let registry: SchemaRegistry;
let recipe: Recipe;
let confluent: Confluent;
let client: InstanceType<Confluent['SchemaRegistryClient']>;
/** The ids of two versions of the subject. */
let [first, second] = [0, 0];

const register = (subject: string, schema: unknown, more: object = {}) =>
  client.register(subject, { schema: JSON.stringify(schema), ...more });

const serialize = (useSchemaId: number, value: unknown) =>
  new confluent.AvroSerializer(client, 'VALUE', { useSchemaId }).serialize('customers', value);

function framed(id: number, ...bytes: number[]): Buffer {
  const value = Buffer.from([0, 0, 0, 0, 0, ...bytes]);
  value.writeInt32BE(id, 1);
  return value;
}

class Partition {
  readonly records: KafkaRecord[] = [];

  constructor(private readonly partition = 0) {}

  add(key: string | null, value: Buffer | null, more: Partial<KafkaRecord> = {}): this {
    const offset = BigInt(this.records.length);
    const place = { topicId: 'id', partition: this.partition, offset, position: offset };
    this.records.push({
      key: key === null ? null : Buffer.from(key),
      value,
      headers: [],
      timestampMs: 0,
      ...place,
      ...more,
    });
    return this;
  }
}

/** Copies the partitions as `main.ts` does, until the test ends. Returns the messages of the reports. */
async function copy(url: string, ...partitions: Partition[]): Promise<string[]> {
  const schemas = new recipe.Schemas({ baseURLs: [url] }, SUBJECT);
  const tables = await openPostgresDestination(poolOf(stage.url), {
    name: 'customers',
    source: { positionOf: (record: KafkaRecord) => record.position, hashOf: () => 0 },
    startsEmpty,
    write: (connection, records) => recipe.write(connection, records, schemas),
    onRejected,
  });
  const shards = partitions.map<TopicShard<KafkaRecord>>(({ records }, index) => ({
    source: `partition-${index}`,
    cursor: { startAfter: -1 },
    read: async (after) => {
      const rest = records.slice(Number(after) + 1);
      return { records: rest, bytes: 20 * rest.length };
    },
  }));
  const reports: string[] = [];
  const stop = new AbortController();
  const copying = forwardTopic(() => shards, tables, {
    wait,
    signal: stop.signal,
    onError: ({ message }) => reports.push(message),
  });
  onTestFinished(() => {
    stop.abort();
    return copying;
  });
  return reports;
}

const customers = () => stage.sql("select concat_ws(' ', id, name, points) from live_customers order by id");
const rejected = () =>
  stage.sql<string>("select concat(encode(key, 'escape'), ': ', reason) from rejected_customers order by kafka_offset");

beforeAll(async () => {
  folder = await installRecipePackages('', 'avro');
  for (const name of ['avro', 'postgres']) cpSync(join('examples', name), join(folder, name), { recursive: true });
  recipe = { ...(await import(join(folder, 'avro/schemas.ts'))), ...(await import(join(folder, 'avro/write.ts'))) };
  confluent = createRequire(`${folder}/`)('@confluentinc/schemaregistry');
  registry = await startSchemaRegistry();
  client = new confluent.SchemaRegistryClient({ baseURLs: [registry.url] });
  first = await register(SUBJECT, customerWith());
  second = await register(SUBJECT, customerWith(POINTS));
}, 600_000);
afterAll(async () => {
  await registry?.stop();
  rmSync(folder, { recursive: true });
});
beforeEach(async () => {
  await stage.sql('drop table orders, rejected; drop schema if exists replication');
  await stage.sql(`${RECIPE_TABLES}${readFileSync('examples/avro/tables.sql', 'utf8')}`);
});

it('the recipe compiles in strict TypeScript', async () => {
  const paths = { 'isthmus/*': [resolve('src/*/index.ts')], pg: [resolve('node_modules/@types/pg/index.d.ts')] };
  const compilerOptions = { typeRoots: [resolve('node_modules/@types')], paths };
  const config = { extends: resolve('tsconfig.json'), compilerOptions, include: ['avro/*.ts'], exclude: [] };
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(config));
  const compiling = promisify(execFile)(process.execPath, [resolve('node_modules/.bin/tsc')], { cwd: folder });
  expect((await compiling.catch((error) => ({ stdout: `${error}${error.stdout}` }))).stdout).toBe('');
});

it('two versions and tombstones are mirrored with one request for each schema, and without a report', async () => {
  const proxy = await startRegistryProxy(registry.url);
  const partition = new Partition();
  const old = await serialize(first, { name: 'Old' });
  for (let i = 0; i < 10_000; i++) partition.add(`key-${i % 3}`, old);
  partition
    .add('key-0', null)
    .add('key-1', await serialize(second, { name: 'Zoë', points: -7 }))
    .add('never', null);
  const reports = await copy(proxy.url, partition);
  await expect.poll(customers).toEqual(['key-1 Zoë -7', 'key-2 Old']);
  partition.add('key-2', null).add('key-0', old);
  await expect.poll(customers).toEqual(['key-0 Old', 'key-1 Zoë -7']);
  expect([reports, await rejected(), proxy.requests.length]).toEqual([[], [], 2]);
});

it('old records of a former partition bring back no value and no deleted row, also in a refill', async () => {
  const [old, fresh] = [await serialize(first, { name: 'Old' }), await serialize(first, { name: 'New' })];
  const former = new Partition(0);
  const later = new Partition(1).add('changed', fresh, { timestampMs: 2 }).add('deleted', null, { timestampMs: 2 });
  const reports = await copy(registry.url, former, later);
  await expect.poll(customers).toEqual(['changed New']);
  for (const key of ['changed', 'deleted', 'kept']) former.add(key, old, { timestampMs: 1 });
  former.add('kept', Buffer.from('text'));
  await expect.poll(rejected).toHaveLength(1);
  expect([await customers(), reports]).toEqual([['changed New', 'kept Old'], []]);

  await stage.sql(REFILL_MIRROR);
  await copy(registry.url, former, later);
  await expect.poll(customers).toEqual(['changed New', 'kept Old']);
  expect(await rejected()).toHaveLength(1);
});

it('the mirror fills the placeholder of an order, and deletes a customer who has an order', async () => {
  const order = Buffer.from('{}');
  const connection = await poolOf(stage.url).connect();
  const orders = new Partition().add('anna', order).add('ben', order).records;
  await foreignKey.write(connection, orders).finally(() => connection.release());
  const partition = new Partition();
  for (const name of ['anna', 'ben']) partition.add(name, await serialize(first, { name }));
  const reports = await copy(registry.url, partition);
  await expect.poll(customers).toEqual(['anna anna', 'ben ben']);
  partition.add('ben', null);
  await expect.poll(customers).toEqual(['anna anna']);
  expect([await stage.sql('select count(*)::int from orders'), await rejected(), reports]).toEqual([[2], [], []]);
});

it('the largest long is stored exactly, also from a union and with a logical type', async () => {
  const largest = [0xfe, ...Array(8).fill(0xff), 0x01];
  const stamp = { type: 'long', logicalType: 'timestamp-nanos' };
  const union = await register('union', customerWith({ name: 'points', type: ['null', stamp], default: null }));
  await copy(
    registry.url,
    new Partition().add('a', framed(second, 2, 65, ...largest)).add('b', framed(union, 2, 66, 2, ...largest)),
  );
  await expect.poll(customers).toEqual(['a A 9223372036854775807', 'b B 9223372036854775807']);
});

it('each undecodable record is set aside once with its bytes, and changes no row', async () => {
  const good = await serialize(second, { name: 'Anna', points: 300 });
  const array = await register('array', { type: 'array', items: 'double' });
  const map = await register('map', { type: 'map', values: 'boolean' });
  const jsonSchema = { $schema: 'http://json-schema.org/draft-07/schema#', type: 'object' };
  const json = await register('json', jsonSchema, { schemaType: 'JSON' });
  const cases: [Buffer, RegExp][] = [
    [Buffer.from('{"name":"Anna"}'), /no magic byte/],
    [Buffer.alloc(0), /no magic byte/],
    [good.subarray(0, 3), /no magic byte/],
    [framed(9_999, 2, 65), /schema 9999 is unknown/],
    [framed(-1, 2, 65), /schema -1 is unknown/],
    [framed(json, 123, 125), /is not Avro/],
    [good.subarray(0, -1), /truncated/],
    [Buffer.concat([good, good]), /trailing/],
    // These announce 2^31 items and 2^48 entries.
    [framed(array, 0x80, 0x80, 0x80, 0x80, 0x10), /truncated/],
    [framed(map, ...Array(7).fill(0x80), 0x01), /truncated/],
  ];
  const partition = new Partition().add('anna', good);
  for (const [value] of cases) partition.add('anna', value);
  const reports = await copy(registry.url, partition.add('last', good));
  await expect.poll(customers).toEqual(['anna Anna 300', 'last Anna 300']);
  expect(await rejected()).toEqual(cases.map(([, reason]) => expect.stringMatching(reason)));
  expect(await stage.sql('select value from rejected_customers order by kafka_offset')).toEqual(
    cases.map(([value]) => value),
  );
  expect(reports).toEqual([]);
});

it('a decoded record that the table refuses is set aside once, beside an undecodable record', async () => {
  const other = await register('other', { type: 'record', name: 'Other', fields: [{ name: 'size', type: 'int' }] });
  const good = await serialize(first, { name: 'Anna' });
  const partition = new Partition().add('text', Buffer.from('text')).add('other', framed(other, 2));
  partition
    .add('zero', await serialize(first, { name: '\0' }))
    .add(null, good)
    .add('anna', good);
  await copy(registry.url, partition);
  await expect.poll(customers).toEqual(['anna Anna']);
  expect((await rejected()).map((line) => line.split(':')[0])).toEqual(['text', 'other', 'zero', '']);
});

it('random bytes after a good schema id never block the partition', async () => {
  const nested = { type: 'map', values: { type: 'array', items: ['null', 'long', 'bytes', 'Customer'] } };
  const id = await register('nested', customerWith({ name: 'more', type: nested }));
  const partition = new Partition();
  for (const [i, bytes] of fc.sample(fc.uint8Array({ maxLength: 30 }), 2_000).entries())
    partition.add(`key-${i}`, framed(id, 2, 65, ...bytes));
  const reports = await copy(registry.url, partition);
  const total = 'select ((select count(*) from live_customers) + (select count(*) from rejected_customers))::int';
  await expect.poll(() => stage.sql(total)).toEqual([2_000]);
  expect(reports).toEqual([]);
});

const response = (status: number, code = status): Fault => ({ status, body: { error_code: code, message: 'no' } });

it.each<[string, Fault, string]>([
  ['refuses connections', 'refused', 'ECONNREFUSED'],
  ['resets connections', 'reset', 'socket hang up'],
  ['hangs', 'hang', 'timeout of 3000ms'],
  ['responds with 500', response(500, 50001), '50001'],
  ['responds with 503', { status: 503, body: 'unavailable' }, '503'],
  ['responds with 401', response(401), '401'],
  ['responds with 403', response(403, 40301), '40301'],
  ['responds with 429', response(429), '429'],
  ['is replaced by the 404 of a proxy', { status: 404, body: 'not found' }, '404'],
  ['is replaced by a page with the status 200', { status: 200, body: '<html>' }, 'JSON'],
])('while the registry %s, only records with a new schema wait, and none is set aside', async (_, fault, reason) => {
  const proxy = await startRegistryProxy(registry.url);
  const [known, fresh] = [await serialize(first, { name: 'Old' }), await serialize(second, { name: 'New', points: 1 })];
  const [waiting, healthy] = [new Partition().add('a', known), new Partition()];
  const reports = await copy(proxy.url, waiting, healthy);
  await expect.poll(customers).toEqual(['a Old']);

  proxy.fail(fault);
  waiting.add('b', known);
  for (let i = 0; i < 5_000; i++) waiting.add('c', fresh);
  await expect.poll(() => reports.join()).toMatch(new RegExp(`position 2 .*cannot get schema ${second} .*${reason}`));
  healthy.add('d', known);
  await expect.poll(customers).toEqual(['a Old', 'b Old', 'd Old']);

  proxy.recover();
  waiting.add('e', known);
  await expect.poll(customers).toEqual(['a Old', 'b Old', 'c New 1', 'd Old', 'e Old']);
  expect(await rejected()).toEqual([]);
});

it('a registry that has lost all its schemas sets no record aside', async () => {
  const empty = await startSchemaRegistry();
  onTestFinished(empty.stop);
  const reports = await copy(empty.url, new Partition().add('a', await serialize(first, { name: 'Anna' })));
  await expect.poll(() => reports.join()).toMatch(/cannot get schema .*40401/);
  expect(await rejected()).toEqual([]);

  const restoring = new confluent.SchemaRegistryClient({ baseURLs: [empty.url] });
  expect(await restoring.register(SUBJECT, { schema: JSON.stringify(customerWith()) })).toBe(first);
  await expect.poll(customers).toEqual(['a Anna']);
});

it('a new record waits for a registry that learns its schema late', async () => {
  const proxy = await startRegistryProxy(registry.url);
  proxy.fail(response(404, 40403), '/schemas/ids');
  const value = await serialize(first, { name: 'Anna' });
  const reports = await copy(proxy.url, new Partition().add('a', value, { timestampMs: Date.now() }));
  await expect.poll(() => reports.join()).toContain(`does not know schema ${first} yet`);
  proxy.recover();
  await expect.poll(customers).toEqual(['a Anna']);
  expect(await rejected()).toEqual([]);
});

it('records with an unknown schema are set aside once they are 30 s old, also with a time far in the future', async () => {
  const partition = new Partition().add('future', framed(9_999), { timestampMs: Date.now() + 86_400_000 });
  await copy(registry.url, partition.add('recent', framed(9_999), { timestampMs: Date.now() - 27_000 }));
  await expect.poll(rejected).toEqual(['future: schema 9999 is unknown', 'recent: schema 9999 is unknown']);
});

it('a list with one unknown schema id asks the registry once for it', async () => {
  const proxy = await startRegistryProxy(registry.url);
  const partition = new Partition();
  for (let i = 0; i < 500; i++) partition.add('a', framed(9_999));
  await copy(proxy.url, partition);
  await expect.poll(async () => (await rejected()).length).toBe(500);
  expect(proxy.requests).toEqual([`/schemas/ids/9999?subject=${SUBJECT}`, `/subjects/${SUBJECT}/versions`]);
});

it('a failure to get a referenced schema sets no record aside', async () => {
  await register('level', { type: 'enum', name: 'Level', symbols: ['low', 'high'] });
  const references = [{ name: 'Level', subject: 'level', version: 1 }];
  const id = await register('referring', customerWith({ name: 'level', type: 'Level' }, POINTS), { references });
  const proxy = await startRegistryProxy(registry.url);
  proxy.fail(response(404, 40403), '/subjects/level');
  const reports = await copy(proxy.url, new Partition().add('a', framed(id, 2, 65, 2, 6)));
  await expect.poll(() => reports.join()).toContain(`cannot get schema ${id}`);
  proxy.recover();
  await expect.poll(customers).toEqual(['a A 3']);
  expect(await rejected()).toEqual([]);
});

it('a good record that the recipe cannot read blocks its partition, and is not set aside', async () => {
  const proxy = await startRegistryProxy(registry.url);
  // Only Confluent's registry stores rules.
  proxy.fail({ status: 200, body: { schema: '"string"', ruleSet: { domainRules: [{ type: 'ENCRYPT' }] } } });
  const headers = [{ key: '__value_schema_id', value: Buffer.alloc(17, 1) }];
  const inHeader = new Partition().add('a', Buffer.from([2, 65]), { headers });
  const reports = await copy(proxy.url, inHeader, new Partition().add('b', framed(first, 2, 65)));
  await expect.poll(() => reports.join()).toContain('the schema id is in a header');
  await expect.poll(() => reports.join()).toContain('the schema has rules');
  expect([await customers(), await rejected()]).toEqual([[], []]);
});
