/** The setting `moves` of the configuration file, and the options of `cutover`. */
import { describe, expect, it } from 'vitest';
import { parseCall } from '../../../../src/pulsar/cli/arguments.js';
import { ConfigError, changeOf, parseConfig } from '../../../../src/pulsar/cli/config/index.js';

const ONE = `clusters:
  east: { serviceUrls: 'pulsar://east:6650', adminUrls: 'http://east:8080' }
`;
const TWO = `${ONE}  west: { serviceUrls: 'pulsar://west:6650', adminUrls: 'http://west:8080' }
`;
const EAST_WEST = { from: 'east', to: 'west' };
const MOVES = 'moves: { t/n/a: { from: east, to: west } }\n';
const LOCAL_MOVES = 'moves: { t/n/a: { from: east, to: east, as: t/n/b } }\n';

const parse = (text: string) => parseConfig(text, 'isthmus.yaml');

/** Returns the errors of a configuration without their line numbers. */
function faults(text: string): readonly string[] {
  try {
    parse(text);
    return [];
  } catch (error) {
    if (error instanceof ConfigError) return error.faults.map((fault) => fault.replace(/^isthmus.yaml(:\d+)?: /, ''));
    throw error;
  }
}

describe('a valid file with moves', () => {
  it('each setting of a move is read, and names lose their scheme', () => {
    const { moves } = parse(`${TWO}moves:
  persistent://t/n/a: { from: east, to: west, as: 'topic://t/m/b', segments: 2, accept: 'grown, sequenceIds' }
  t/n/c*: { from: east, to: west, partitions: '5', hash: Java, rate: { messagesPerSecond: 10 } }
`);
    expect(Object.fromEntries(moves ?? [])).toEqual({
      't/n/a': { ...EAST_WEST, as: 't/m/b', segments: 2, accept: ['grown', 'sequenceIds'] },
      't/n/c*': { ...EAST_WEST, partitions: 5, hash: 'java', rate: { messagesPerSecond: 10 } },
    });
  });

  it('an entry of accept can name a subscription, whose case stays', () => {
    const { moves } = parse(
      `${TWO}moves: { t/n/a: { from: east, to: west, accept: [MessageIds:Billing:2, unknown] } }`,
    );
    expect(moves?.get('t/n/a')?.accept).toEqual(['messageIds:Billing:2', 'unknown']);
  });

  it.each(['', 'topics:', 'topics: []', 'topics: {}'])('a file with moves and "%s" replicates no topic', (topics) => {
    const config = parse(TWO + MOVES + topics);
    expect([config.topics.size, config.moves?.size]).toEqual([0, 1]);
  });

  it('a move within a cluster needs no second cluster', () => {
    expect(parse(ONE + LOCAL_MOVES).moves?.get('t/n/a')).toEqual({ from: 'east', to: 'east', as: 't/n/b' });
  });

  it('the last move can be removed, so that isthmus end accepts it', () => {
    expect(parse(`${ONE}moves: {}`).moves).toBeUndefined();
    expect(faults(`${ONE}moves:`)).toContain('moves: is empty; after the last move, write moves: {}');
    expect(faults(`${TWO}moves:`)).toEqual(['moves: is empty; after the last move, write moves: {}']);
  });

  it('a topic that a pattern selects can be moved if it has no directions', () => {
    expect(faults(`${TWO}${MOVES}topics: { t/n/*: {}, t/n/a: { directions: [] } }`)).toEqual([]);
  });

  it('a scheme in `as` needs no other setting if the source has the same scheme', () => {
    const { moves } = parse(
      `${TWO}moves: { 'persistent://t/n/a': { from: east, to: west, as: 'persistent://t/n/b' } }`,
    );
    expect(moves?.get('t/n/a')?.as).toBe('t/n/b');
  });

  it('moves are added and removed without a restart', () => {
    const without = `${TWO}topics: [t/n/x]\n`;
    const [before, after] = [parse(without), parse(without + MOVES)];
    expect(changeOf(before, after)).toMatchObject({ config: { moves: after.moves }, waiting: [] });
    expect(changeOf(after, before).config.moves).toBeUndefined();
  });
});

describe('a wrong move', () => {
  it.each([
    ['to: west', '.from: is missing; it must be one of the clusters east, west'],
    ['from: east, to: north', '.to: "north" is not one of the clusters east, west'],
    ['from: east, to: east', ': a topic cannot be moved onto itself: set as, or another cluster in to'],
  ])('the clusters { %s } are refused', (settings, text) => {
    expect(faults(`${TWO}moves: { t/n/a: { ${settings} } }`)).toEqual([`moves.t/n/a${text}`]);
  });

  it.each([
    ['partition: 2', '.partition: there is no such setting; did you mean partitions?'],
    ['partitions: -1', '.partitions: -1 is not'],
    ['partitions: 1025', '.partitions: 1025 is not'],
    ['segments: 0', '.segments: 0 is not'],
    ['hash: boost', '.hash: "boost" is not one of java, go, murmur3'],
    ['accept: [retention:app]', '.accept[0]: "retention:app" is not one of compacted, grown'],
    ['accept: ["messageIds:"]', '.accept[0]: "messageIds:" is not one of compacted, grown'],
    ['accept: [old]', '.accept[0]: "old" is not one of compacted, grown'],
    ['as: b', `.as: "b" is not tenant/namespace/topic: in Pulsar's default namespace, write public/default/b`],
    ['as: t/n/*', ': as is t/n/*: it must have no *, like the source'],
    ['as: t/n/b-partition-1', ': t/n/b-partition-1 is the name of a partition: name the whole topic'],
    ['as: public/isthmus/b', ': public/isthmus is the stateNamespace, which no move can use'],
    [
      'segments: 2, partitions: 2',
      ': segments is for a scalable destination, and partitions and hash are for a classic one',
    ],
    ["as: 'topic://t/n/a'", '.as: names a scalable topic, but only segments makes the destination one'],
    ["as: 'topic://t/n/a', partitions: 2", '.as: names a scalable topic, but only segments makes the destination one'],
    [
      "as: 'persistent://t/n/a', segments: 2",
      '.as: names a classic topic, but only partitions makes the destination one',
    ],
  ])('the settings { %s } are refused', (settings, text) => {
    const found = faults(`${TWO}moves: { t/n/a: { from: east, to: west, ${settings} } }`);
    expect(found).toEqual([expect.stringContaining(`moves.t/n/a${text}`)]);
  });

  it.each([
    ["'topic://t/n/a': { from: east, to: west }", 'moves.topic://t/n/a: is the same topic as t/n/a; write it once'],
    [
      't/n/b: { from: east, to: west, as: t/n/a }',
      'moves.t/n/b: t/n/a is moved to t/n/a too: each move needs a destination of its own',
    ],
    [
      't/n/b: { from: west, to: east, as: t/n/a }',
      'moves.t/n/a: it is the destination of t/n/b: a move cannot begin where another one ends',
    ],
    ['t/*/b: { from: east, to: west }', 'moves.t/*/b: a move allows one *, in the last part of the name'],
    [
      'public/isthmus/*: { from: east, to: west }',
      'moves.public/isthmus/*: public/isthmus is the stateNamespace, which no move can use',
    ],
  ])('the second entry %s is refused', (entry, text) => {
    expect(faults(`${TWO}moves:\n  t/n/a: { from: east, to: west }\n  ${entry}`)).toEqual([text]);
  });

  it('a topic cannot be moved while it is replicated', () => {
    expect(faults(`${TWO}${MOVES}topics: [t/n/*]`)).toEqual([
      'moves.t/n/a: a topic cannot be replicated and moved at the same time: give it `directions: []` under topics, or remove it from moves',
    ]);
  });

  it('topics to replicate are refused if a file with moves has only one cluster', () => {
    expect(faults(`${ONE}${LOCAL_MOVES}topics: [t/n/x]`)).toEqual([
      'topics[0]: at least 2 clusters are needed to replicate it; only moves can do with one',
    ]);
  });

  it.each(['5', 'true', '[x]', '{ t/n/x: { startAt: now } }'])(
    'topics: %s gives the same errors with and without moves',
    (topics) => {
      const without = faults(`${TWO}topics: ${topics}`);
      expect([without.length, faults(`${TWO}${MOVES}topics: ${topics}`)]).toEqual([1, without]);
    },
  );
});

it.each([
  [
    'no topics',
    TWO,
    'topics: at least one topic is needed, here or under classicTopics or moves; for none, write topics: {}',
  ],
  [
    'a key `topics` without a value',
    `${TWO}topics:`,
    'topics: at least one topic is needed, here or under classicTopics or moves; for none, write topics: {}',
  ],
  ['an empty list of topics', `${TWO}topics: []`, 'topics: an empty list is not a list with at least one element'],
  ['one cluster', `${ONE}topics: [t/n/x]`, 'clusters: at least 2 clusters are needed'],
])('a file without moves is refused if it has %s', (_, text, fault) => {
  expect(faults(text)).toEqual([fault]);
});

it('a file can say that it has no topics, so that the last one can be ended', () => {
  expect(parseConfig(`${TWO}topics: {}`, 'isthmus.yaml').topics.size).toBe(0);
});

it('isthmus cutover takes either --undo or --terminate', () => {
  const parsed = (flags: string) => parseCall(`cutover t/n/a ${flags}`.split(' '), {});
  expect(parsed('--undo')).toMatchObject({ command: 'cutover', undo: true, terminate: false });
  expect(parsed('--terminate')).toMatchObject({ undo: false, terminate: true });
  expect(() => parsed('--undo --terminate')).toThrow('isthmus cutover: give either --undo or --terminate');
});
