/** The laws and the vectors have the results of a frontier. These tests have the arguments that JSON cannot give. */
import { readFileSync } from 'node:fs';
import { Frontier, type OriginPlace } from 'isthmus/dedup-keys';
import { describe, expect, it } from 'vitest';

const PLACE = { origin: 'east', life: 'a', range: { start: 0, end: 0xffff }, position: { ledgerId: 7n, entryId: 3n } };
const frontier = Frontier.of([PLACE]);

const refusal = (code: string, words: string) =>
  expect.objectContaining({ code, message: expect.stringContaining(words) });

const CALLS: Readonly<Record<string, (place: OriginPlace) => unknown>> = {
  of: (place) => Frontier.of([place]),
  with: (place) => frontier.with(place),
  includes: (place) => frontier.includes(place),
  precedes: (place) => frontier.precedes(place),
  unseen: (place) => frontier.unseen(place, []),
};

describe('a malformed argument of a frontier', () => {
  it.each<[string, unknown, string, string]>([
    ['is null', null, 'invalidArgument', 'the place'],
    ['has no origin', { ...PLACE, origin: undefined }, 'invalidArgument', 'the origin'],
    ['has half a character in its origin', { ...PLACE, origin: '\ud800' }, 'invalidArgument', 'the origin'],
    ['has a number as its life', { ...PLACE, life: 7 }, 'invalidArgument', 'the life'],
    ['has a comma in its life', { ...PLACE, life: 'a,b' }, 'invalidArgument', 'the life'],
    ['has a line break after its life', { ...PLACE, life: 'a\n' }, 'invalidArgument', 'the life'],
    ['has no range', { ...PLACE, range: undefined }, 'invalidArgument', 'the range'],
    [
      'has a range beyond the last hash',
      { ...PLACE, range: { start: 0, end: 0x10000 } },
      'invalidArgument',
      'the range',
    ],
    ['has no position', { ...PLACE, position: undefined }, 'invalidPosition', 'position'],
    ['has numbers as ids', { ...PLACE, position: { ledgerId: 7, entryId: 3 } }, 'invalidPosition', 'position'],
  ])('each function refuses a place that %s', (_, place, code, words) => {
    for (const [name, call] of Object.entries(CALLS)) {
      expect(() => call(place as OriginPlace), name).toThrow(refusal(code, words));
    }
  });

  it.each<[string, () => unknown, string]>([
    ['of refuses places that are no list', () => Frontier.of(PLACE as never), 'places'],
    ['parse refuses a value that is no text', () => Frontier.parse(undefined as never), 'the frontier'],
    ['join refuses the text of a frontier', () => frontier.join(frontier.toString() as never), 'a Frontier'],
    ['unseen refuses messages that are no list', () => frontier.unseen(PLACE, undefined as never), 'messages'],
  ])('%s', (_, call, words) => {
    expect(call).toThrow(refusal('invalidArgument', words));
  });
});

describe('a frontier', () => {
  it('does not change with the place that it has got, or with the places that it has returned', () => {
    const given = structuredClone(PLACE);
    const made = Frontier.of([given]);
    for (const { range, position } of [given, ...made.places()]) {
      Object.assign(range, { end: 1 });
      Object.assign(position, { entryId: 9n });
    }
    expect(made.places()).toEqual([PLACE]);
  });

  it('returns the very messages that unseen has got', () => {
    const message = { segmentHash: 1, bucketHash: 2, value: 'new' };
    expect(Frontier.of().unseen(PLACE, [message])[0]).toBe(message);
  });

  it('has the text that the example in the rules of the vectors shows', () => {
    const text = Frontier.of([
      { ...PLACE, range: { start: 0, end: 32_767 }, position: { ledgerId: 1000n, entryId: 37n } },
      { ...PLACE, range: { start: 32_768, end: 65_535 }, position: { ledgerId: 960n, entryId: 0n } },
    ]).toString();
    expect(readFileSync(new URL('../../vectors/frontiers.md', import.meta.url), 'utf8')).toContain(`\`${text}\``);
  });
});

it('a frontier refuses a message without valid hashes, and a line whose ledger id is no number', () => {
  const place = { origin: 'east', range: { start: 0, end: 0xffff }, position: { ledgerId: 7n, entryId: 3n } };
  const unseen = (message: unknown) => () => Frontier.of([place]).unseen(place, [message as never]);
  expect(unseen(null)).toThrow('a message is null');
  expect(unseen({})).toThrow('bucketHash is undefined');
  expect(unseen({ segmentHash: -1, bucketHash: 0 })).toThrow('segmentHash is -1');
  expect(() => Frontier.parse('e,,7.5,:0.3')).toThrow('the ledger id of a line is "7.5"');
});
