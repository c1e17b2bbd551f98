import { type KafkaTopicOptions, openKafkaTopic } from 'isthmus/adapters/kafka';
import { expect, it } from 'vitest';
import { settingsOf } from '../../../src/forwarding/kafka/decide/options.js';
import { SOURCE } from './sample.js';

const VALID = {
  topic: 'orders',
  client: { bootstrapBrokers: ['one:9092', '[::1]:9092', { host: 'three', port: 9092 }] },
  onError: () => undefined,
};
const NOW_MS = 1_000;

it.each<[object, string | RegExp]>([
  [{ topic: 'a b' }, 'topic is "a b": must have 1 to 249'],
  [{ groupId: 'shop' }, 'an option is "groupId": must be one of'],
  [{ client: undefined }, 'client.bootstrapBrokers must be a list'],
  [{ client: { bootstrapBrokers: ['one:9092,two:9092'] } }, 'client.bootstrapBrokers must be a list'],
  [{ client: { bootstrapBrokers: ['one:99999'] } }, 'client.bootstrapBrokers must be a list'],
  [{ client: { bootstrapBrokers: ['me:secret@one:9092'] } }, /^client.bootstrapBrokers (?!.*secret)/],
  [{ onError: undefined }, 'onError is undefined: must be a function'],
  [{ group: '' }, 'group is "": must have 1 to 249 characters'],
  [{ from: 'latest' }, 'For "latest", give a fixed Date'],
  [{ from: 4_900 }, 'from is 4900: must be'],
  [{ from: new Map([[0, 5]]) }, 'offsets such as { 0: 4900 }'],
  [{ from: new Date(NOW_MS + 1) }, 'between 1970 and now'],
  [{ from: new Date('soon') }, 'must be a valid time'],
  [{ from: new Date(-1) }, 'between 1970 and now'],
  [{ from: { p1: 5 } }, 'a key of from is "p1"'],
  [{ from: { '1st': 5 } }, 'a key of from is "1st"'],
  [{ from: { first: 5 } }, 'a key of from is "first"'],
  [{ from: { 0: -1 } }, 'from[0] is -1: must be an offset'],
  [{ from: { 0: 2n ** 65n } }, 'must be an offset'],
  [{ acceptLoss: 'false' }, 'acceptLoss is "false": must be true or false'],
  [{ newIdIsNewTopic: 'yes' }, 'newIdIsNewTopic is "yes": must be true or false'],
  [{ newIdIsNewTopic: true, from: { 0: 5 } }, 'newIdIsNewTopic is true: from must then have no offsets'],
  [{ restartAt: { 3: 5 } }, 'must be TOPIC_ID/PARTITION'],
  [{ restartAt: { [`${SOURCE}@5`]: 7 } }, 'must be TOPIC_ID/PARTITION'],
  [{ restartAt: { [SOURCE]: '5' } }, 'must be an offset'],
])('the options %o are refused', (changes, message) => {
  expect(() => settingsOf({ ...VALID, ...changes }, NOW_MS)).toThrow(message);
});

it.each<[KafkaTopicOptions['from'], number | undefined, [number, bigint][]]>([
  ['earliest', undefined, []],
  [new Date(0), 0, []],
  [new Date(NOW_MS), NOW_MS, []],
  [
    { 0: 0, 12: 4_900n },
    undefined,
    [
      [0, 0n],
      [12, 4_900n],
    ],
  ],
])('the option from: %o gives the partitions their start', (from, fromTimeMs, offsets) => {
  expect(settingsOf({ ...VALID, from }, NOW_MS)).toMatchObject({ fromTimeMs, fromOffsets: new Map(offsets) });
});

it('openKafkaTopic checks its options before it loads the client', async () => {
  await expect(openKafkaTopic({} as KafkaTopicOptions)).rejects.toMatchObject({ code: 'invalidArgument' });
});

it('by default, a topic accepts no loss, expects mirrors and joins no consumer group', () => {
  expect(settingsOf(VALID, NOW_MS)).toMatchObject({ acceptLoss: false, newIdIsNewTopic: false, groupId: undefined });
});

it('newIdIsNewTopic allows a time as the start', () => {
  expect(settingsOf({ ...VALID, newIdIsNewTopic: true, from: new Date(7) }, NOW_MS).fromTimeMs).toBe(7);
});

it('each topic gets a consumer group of its own', () => {
  expect(settingsOf({ ...VALID, group: 'shop' }, NOW_MS).groupId).toBe('shop.orders');
});
