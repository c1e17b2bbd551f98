/** Large requests and responses. As a program, it tries the one that its argument names, and prints the outcome. */
import { messageOf } from '../../../src/modules/errors.js';
import { type Answer, creationOf, parseResponse } from '../../../src/replication/cluster/wire/index.js';
import { createLayout, createReceiver, type Layout } from '../../../src/replication/index.js';
import { ALL_KEYS, describeJob } from './jobs.js';
import { MemoryStore } from './memory-store.js';

const WIDEST = 65_536;

const listOf = <Item>(count: number, item: (i: number) => Item) => Array.from({ length: count }, (_, i) => item(i));
const repeated = (text: string, count: number) => `${text},`.repeat(count - 1) + text;
const wide = (segments: number, buckets = 1) => createLayout({ segments, buckets, nowMs: 1_800_000_000_000 });
const producerOf = (i: number) => `pulsar.repl.east.${i}@1800000000000`;
const describing = (fields: object, topic = 't') => JSON.stringify(describeJob(topic, fields).job);
const storing = (runs: string) =>
  `{"kind":"store","topic":"t","generation":0,"request":{"producer":"p"},"runs":[${runs}]}`;
const runWith = (offer: string) =>
  `{"segmentId":0,"createdAtMs":0,"count":0,"offer":{"position":"1:1","previous":null${offer}}}`;

/** The kinds of values that take the most memory for their length. */
const DENSE = {
  objects: (count: number) => repeated('{}', count),
  lists: (count: number) => repeated('[0]', count),
  fractions: (count: number) => `null,${repeated('0.5', count)}`,
  texts: (count: number) => listOf(count, (i) => `"${i.toString(36)}"`).join(),
  classes: (count: number) => listOf(count, (i) => `{"a${i}":0}`).join(),
  indexes: (count: number) => repeated('{"34":0}', count),
};
const padded = (values: string) => `{"kind":"probe","unknown":[${values}]}`;

interface Outcome {
  /** The types of the answers or their reasons, sorted and without repeats. */
  readonly answers?: readonly string[];
  readonly error?: string;
}

function summaryOf(answers: readonly Answer[]): string[] {
  const nameOf = (one: Answer) => (one.type !== 'failed' ? one.type : one.isBusy ? 'busy' : one.reason);
  return [...new Set(answers.map(nameOf))].sort();
}

/** The store has the topic `t`, and 5,000 deleted names. */
async function request(jobs: string, layout?: Layout): Promise<Outcome> {
  const store = new MemoryStore<string>({ savesGenerations: true });
  store.create('t', layout);
  for (let i = 0; i < 5_000; i++) store.delete(store.create(`deleted-${i}`).name);
  const receive = createReceiver(store, { cluster: 'west', now: () => 0 });
  const text = await receive({ from: 'east', header: `{"version":1,"to":"west","jobs":[${jobs}]}`, batches: [] });
  return { answers: summaryOf(JSON.parse(text).answers) };
}

function response(answer: string, fields = {}): Outcome {
  return { answers: summaryOf(parseResponse(`{"version":1,"answers":[${answer}]}`, [describeJob('t', fields)])) };
}

function widestDescription(): Outcome {
  const segments = wide(WIDEST, 16).active.map(({ segmentId, createdAtMs, range, entryBucketSplits }) => {
    const producer = producerOf(segmentId);
    const snapshot = { producers: { [producer]: '1800000000000:0' }, sourceRanges: { [producer]: range } };
    return JSON.stringify({
      segmentId,
      createdAtMs,
      range,
      entryBucketSplits,
      windows: [{ segmentId, producer, snapshot }],
    });
  });
  return response(`{"type":"described","segments":[${segments.join()}]}`);
}

export const INPUTS = {
  'deep lists': () => request('['.repeat(8e6) + ']'.repeat(8e6)),
  'too many objects': () => request(DENSE.objects(1e7)),
  'too many classes': () => request(padded(DENSE.classes(1e6))),
  'a long name': () => request(describing({ create: {} }, 'x'.repeat(3e7))),
  'a text as the request of a job': () => request(repeated(describing({ request: 'x'.repeat(1e6) }), 30)),
  'many lists of generations': () => request(repeated('{"kind":"listGenerations"}', 4_096)),
  'too many runs': () => request(storing(repeated(runWith(''), 200_000))),
  'many incomplete messages': () => request(storing(runWith(`,"incomplete":[${repeated('"1:0"', 2.5e6)}]`))),
  'many ancestors': () => {
    const ancestor = '{"producer":"p","range":{"start":0,"end":0},"upTo":"1:0"}';
    return request(storing(runWith(`,"ancestors":[${repeated(ancestor, 500_000)}]`)));
  },
  'many sources that overlap all segments': () => {
    const sources = listOf(100_000, (i) => ({ producer: producerOf(i), range: ALL_KEYS }));
    return request(describing({ request: { sources } }), wide(4_096));
  },
  'many describes of a wide topic': () =>
    request(repeated(describing({ request: { sources: [] } }), 4_096), wide(WIDEST)),
  'many describes of a topic with many buckets': () => request(repeated(describing({}), 4_096), wide(4, 65_536)),
  'many creations of wide topics': () => {
    const create = creationOf(wide(WIDEST));
    return request(listOf(8, (i) => describing({ create, request: { sources: [] } }, `new-${i}`)).join());
  },
  'the most objects': () => request(padded(DENSE.objects(1.85e6))),
  'the most lists': () => request(padded(DENSE.lists(2e6))),
  'the most fractions': () => request(padded(DENSE.fractions(6.2e6))),
  'the most texts': () => request(padded(DENSE.texts(2e6))),
  'the most classes': () => request(padded(DENSE.classes(390_000))),
  'the most indexes': () => request(padded(DENSE.indexes(410_000))),
  'the most runs': () => request(storing(repeated(runWith(''), 2 ** 17))),
  'the creation of the widest topic': () => {
    const layout = wide(WIDEST, 16);
    const sources = layout.active.flatMap(({ range }, i) =>
      [i, WIDEST + i].map((id) => ({ producer: producerOf(id), range })),
    );
    return request(describing({ create: creationOf(layout), request: { sources } }, 'new'));
  },
  'a response with too many objects': () => response(`{"type":"described","segments":[${DENSE.objects(1e7)}]}`),
  'a response with a text as the result of an exchange': () =>
    response(`{"type":"exchanged","result":"${'x'.repeat(1e6)}"}`, { kind: 'exchange' }),
  'the response for the widest topic': widestDescription,
} satisfies Record<string, () => Outcome | Promise<Outcome>>;

if (import.meta.filename === process.argv[1]) {
  const outcome = await Promise.try(INPUTS[process.argv[2] as keyof typeof INPUTS] as () => Outcome).catch(
    (error: unknown) => ({ error: messageOf(error) }),
  );
  console.log(JSON.stringify(outcome));
}
