/** The tutorial's broker of release 0.11.0, and bugs to plant in it. Its files never change, so the edits stay valid. */
import type { BrokerFactory } from 'isthmus/testing';
import { type Bug, type Edit, loadBroker } from './load.js';

const LAYOUT = 'examples/tutorial/layout.ts';
const PRUNE = 'examples/tutorial/prune.ts';
const SEND = 'examples/tutorial/queue.ts';
const RECEIVE = 'examples/tutorial/receive.ts';
const REPLICATOR = 'examples/tutorial/replicator.ts';
const QUEUE = 'src/modules/send-queue/queue.ts';
const PLANNER = 'src/modules/send-queue/planner.ts';

const DECODE_HOOK: Edit = [SEND, '=> decodeBatch(batch)', '=> (topic.store.beforeDecode?.(), decodeBatch(batch))'];

export function releasedWithBackUp(...edits: Edit[]): Promise<BrokerFactory<object>> {
  const entry = 'test/testing/brokers/released-setup.mjs';
  return loadBroker({ entry, commit: 'dd2ca7a3', edits: [DECODE_HOOK, ...edits] });
}

/** This broker does not heal a restore, so it is correct only without that hook. */
export async function released(...edits: Edit[]): Promise<BrokerFactory<object>> {
  const setup = await releasedWithBackUp(...edits);
  return async (cluster) => {
    const { backUp: _, ...others } = await setup(cluster);
    return others;
  };
}

const APPEND = 'topic.append(segmentId, batch);';
const PUT_WINDOW = 'topic.putWindow(segmentId, producer, window);';
const SNAPSHOT = 'topic.window(segmentId, producer).snapshot()';

export const BROKER_BUGS: readonly Bug[] = [
  [
    'stores the batch and the window in two transactions',
    /^duplicates/,
    [
      RECEIVE,
      'topic.store.transaction(() => copies.map((copy) => storeOnce(topic, copy)))',
      'copies.map((copy) => storeOnce(topic, copy))',
    ],
    [RECEIVE, APPEND, 'topic.store.transaction(() => topic.append(segmentId, batch));'],
    [RECEIVE, PUT_WINDOW, 'topic.store.transaction(() => topic.putWindow(segmentId, producer, window));'],
  ],
  ['starts a child before its parent is drained', /^order/, [SEND, '    parents,\n', '    parents: [],\n']],
  ['sends a copy back', /^(loops|duplicates)/, [SEND, 'batch.origin !== topic.cluster', 'false']],
  [
    'stores the cursor before the confirmation',
    /^loss/,
    [SEND, 'countUpTo(queue.cursor)', 'countUpTo(queue.readAfter)'],
  ],
  [
    'caches a window beyond a rollback',
    /^(loss|duplicates|order)/,
    [
      RECEIVE,
      'topic.window(segmentId, producer);\n\n',
      '(topic[segmentId + producer] ??= topic.window(segmentId, producer));',
    ],
  ],
  ['lets a child inherit no window', /^duplicates/, [LAYOUT, PUT_WINDOW, '']],
  [
    'prunes a segment before it is drained',
    /^(loss|order|progress)/,
    [PRUNE, '[isConsumed, ...areDrained]', '[isConsumed]'],
  ],
  ['prunes a segment before it is consumed', /^(loss|order)/, [PRUNE, '[isConsumed, ...areDrained]', 'areDrained']],
  [
    'does not describe its buckets',
    /^placement/,
    [RECEIVE, 'range, entryBucketSplits, snapshot', 'range, entryBucketSplits: [], snapshot'],
  ],
  [
    'drops the floors of a snapshot',
    /^(duplicates|loss|progress)/,
    [RECEIVE, SNAPSHOT, `{ ...${SNAPSHOT}, floors: undefined }`],
  ],
  [
    'gives a part the destination as its origin',
    /^(loops|duplicates)/,
    [
      RECEIVE,
      APPEND,
      "topic.append(segmentId, offer.position.split(':').length > 2 ? { ...batch, origin: topic.cluster } : batch);",
    ],
  ],
  [
    'answers a failed write with `stored`',
    /^loss/,
    [
      RECEIVE,
      'async (copies) => receive(topic, copies)',
      "async (copies) => { try { return receive(topic, copies); } catch { return copies.map(() => 'stored'); } }",
    ],
  ],
  [
    'redirects a copy from a sealed segment',
    /^(placement|duplicates|loss|order)/,
    [
      RECEIVE,
      'const segment = topic.findSegment(segmentId);',
      'segmentId = topic.layout().segments.get(segmentId)?.childIds[0] ?? segmentId; const segment = topic.findSegment(segmentId);',
    ],
  ],
  [
    'never settles a failed request',
    /^(loss|progress)/,
    [REPLICATOR, 'for (const copy of copies) queue.settle(copy, error);', ''],
  ],
  [
    'never stores its cursor',
    /^progress: east keeps a backlog/,
    [REPLICATOR, 'saveCursor(this.topic, segmentId, this.to, queue);', ''],
  ],
];

/** One breach of each rule in "Rules for the loop" of docs/library/custom-replicator.md. */
export const SENDER_BUGS: readonly Bug[] = [
  [
    'breaks rule 1, with a new producer key after each restart',
    /^duplicates/,
    [SEND, '    segment,\n', '    segment: { ...segment, createdAtMs: (topic.startedAt ??= ++starts) },\n'],
    [SEND, 'const MAX_BATCHES', 'let starts = 0;\nconst MAX_BATCHES'],
  ],
  [
    'breaks rule 2, and waits only until its parents have sent all',
    /^order/,
    [QUEUE, 'parent.isDrained === true)) return false;\n    this.#parents = [];', 'parent.isSent)) return false;'],
    [
      QUEUE,
      '  get isDrained()',
      '  get isSent() { return this.isDrained || (this.#hasEnded && this.#attempt?.unconfirmed.size === this.#batches.size && this.#areParentsDrained()); }\n  get isDrained()',
    ],
  ],
  [
    'breaks rule 3, and starts again after the batches that it has sent',
    /^loss/,
    [
      QUEUE,
      'this.#attempt = undefined;',
      'for (const sent of attempt.unconfirmed.values()) sent.clear(); this.#advance(attempt); this.#attempt = undefined;',
    ],
  ],
  [
    'breaks rule 4, and copies a partly stored batch verbatim',
    /^(duplicates|loss|progress)/,
    [PLANNER, "fit.kind === 'verbatim' && done.length === 0", "fit.kind === 'verbatim'"],
  ],
  [
    'breaks rule 5, and gives its offers no `previous`',
    /^loss/,
    [PLANNER, 'position, previous, lowestHash', 'position, lowestHash'],
  ],
  [
    'breaks rule 6, and takes a new layout while copies are in flight',
    /^(loss|order)/,
    [
      QUEUE,
      '  start(segments',
      '  refresh(segments) { if (this.#attempt) this.#attempt.planner = this.#attempt.planner.with(this.#source, segments); }\n  start(segments',
    ],
    [
      PLANNER,
      '  #nextOffer(segmentId: number',
      '  with(source, segments) { const next = new Planner(source, segments); for (const [id, last] of this.#previous) next.#previous.set(id, last); return next; }\n  #nextOffer(segmentId: number',
    ],
    [
      REPLICATOR,
      '    // 3. Send',
      '    else if (queue.readAfter !== queue.seen) { queue.refresh(await this.destination.segments({ producer: queue.producer })); queue.seen = queue.readAfter; }\n    // 3. Send',
    ],
  ],
  [
    'breaks rule 7, and moves the cursor when the first part is stored',
    /^loss/,
    [QUEUE, 'copies.delete(copy);', 'copies.clear();'],
  ],
  [
    'breaks rule 8, and takes `gap` for a confirmation',
    /^loss/,
    [QUEUE, "type === 'duplicate'", "type === 'duplicate' || type === 'gap'"],
  ],
  [
    'breaks rule 9, and skips a batch that it cannot open',
    /^loss/,
    [
      PLANNER,
      'const decoded = decode(copyIfList(data));',
      'let decoded; try { decoded = decode(copyIfList(data)); } catch { return []; }',
    ],
  ],
];
