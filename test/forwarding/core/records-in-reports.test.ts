/** A printed report or status of forwarding quotes no record. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { inspect } from 'node:util';
import {
  admitSpans,
  createForwarder,
  type ForwardingReport,
  forwardTopic,
  type TopicDestination,
} from 'isthmus/forwarding';
import { expect, it } from 'vitest';

const TOKEN = 'token-8f3a';
const format = { hashOf: () => 0, positionOf: () => 0, nowMs: 0 };
const printed = (value: unknown): string => inspect(value, { depth: null }) + JSON.stringify(value);

/** Copies one record, and returns the first report, or the error that ends the loop. */
async function failureOf(changes: object, records: unknown = [TOKEN]): Promise<ForwardingReport> {
  const destination: TopicDestination<string> = {
    ...format,
    layout: async () => ({ partitions: 2 }),
    storeSpans: async (_, offers) => admitSpans(offers, [], format).answers,
    ...changes,
  };
  const read = async () => ({ records: records as string[], bytes: 1 });
  const signal = { aborted: false };
  const failure = await new Promise<ForwardingReport>((resolve) => {
    const options = { wait: () => nextTurn(), signal, onError: resolve };
    forwardTopic(() => [{ source: 'a', cursor: { startAfter: -1 }, read }], destination, options).catch(resolve);
  });
  signal.aborted = true;
  return failure;
}

it.each<[string, object, unknown?]>([
  ['a hashOf that returns the key', { hashOf: (record: string) => record }],
  ['a positionOf that returns the record', { positionOf: (record: string) => ({ record }) }],
  ['a hashOf that cannot parse the record', { hashOf: (record: string) => JSON.parse(record) }],
  ['a store that returns its whole admission', { storeSpans: async () => ({ batches: [{ records: [TOKEN] }] }) }],
  ['a read that returns one record in place of a list', {}, { token: TOKEN }],
])('the report of %s does not quote the record', async (_, changes, records) => {
  const failure = await failureOf(changes, records);
  expect(failure.message).toMatch(/is of the type|cannot be parsed/);
  expect(printed(failure.cause ?? failure) + failure.stack).not.toContain(TOKEN);
});

it('code can read the fields of an error of the store, and a log shows only its text, code and numbers', async () => {
  const inner = Object.assign(new Error('refused'), { code: 'EBAD', status: 400, request: { body: TOKEN } });
  const cause = Object.assign(new AggregateError([inner], 'the write has failed'), { detail: TOKEN });
  const report = await failureOf({ storeSpans: () => Promise.reject(cause) });
  expect(report.cause).toBe(cause);
  expect([cause.detail, inner.request.body]).toEqual([TOKEN, TOKEN]);
  expect(printed(report)).toMatch(/the write has failed.*refused.*EBAD.*400/s);
  expect(printed(report) + printed(cause)).not.toContain(TOKEN);
});

it('the printed result of an interrupted batch does not quote the record', async () => {
  const cause = Object.assign(new Error('the write has failed'), { detail: TOKEN });
  const forward = createForwarder<string>({
    ...format,
    layout: async () => ({ partitions: 1 }),
    store: () => Promise.reject(cause),
  });
  const result = await forward({ source: 'till', position: 0, records: [TOKEN] });
  expect(result).toMatchObject({ type: 'interrupted', cause: { detail: TOKEN } });
  expect(printed(result)).not.toContain(TOKEN);
});
