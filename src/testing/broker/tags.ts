/** Checks that a store with `keepsTags` returns each copy with its tag. It appends the copies itself, so it knows each tag. */
import { comparePositions } from '../../modules/dedup-keys/index.js';
import { show } from '../../modules/errors.js';
import type { StoredBatch, TopicReads } from '../../replication/index.js';
import { BrokenInvariant } from '../histories/broken-invariant.js';
import type { BrokerCluster } from './cluster.js';
import { checkFirstPositions } from './first-positions.js';
import type { Hook } from './history.js';
import { batchesOf, withStores } from './store-reads.js';
import { longTag, type Sample, shortTags, writeSample } from './tag-samples.js';
import { EVENT_WORDS, RULES } from './words.js';
import type { BrokerWorld } from './world.js';

/** One call of `append`. */
interface Append {
  readonly origin: string;
  readonly tags: readonly string[];
}

/** The appends of each transaction. The test runs on east. */
const TRANSACTIONS: readonly (readonly Append[])[] = [
  [{ origin: 'west', tags: shortTags('west', 0, 1) }],
  [{ origin: 'west', tags: shortTags('west', 1, 5) }],
  [{ origin: 'west', tags: ['', ...shortTags('west', 6, 2), '', longTag('west'), ...shortTags('west', 8, 1)] }],
  [{ origin: 'east', tags: shortTags('east', 0, 3) }],
  [
    { origin: 'north', tags: shortTags('north', 0, 2) },
    { origin: 'north', tags: shortTags('north', 2, 300) },
  ],
];

/** The first copies are also read in small pages, which begin within an append. */
const SMALL_PAGES = { limit: { maxBatches: 2, maxBytes: 1_000_000 }, copies: 20 };

const EVENTS = ['crash', 'backUp', 'failOver', 'backUp', 'restore'] as const;

/** Returns what the broker lacks for the checks of tags. Call it after `surveyLives`. */
export function surveyTags(cluster: BrokerCluster, lackingOfLives: readonly Hook[]): Hook[] {
  const { stores, regions, setup } = cluster;
  if (stores === undefined) return [];
  if (regions === undefined) return ['keepsTags'];
  if (lackingOfLives.includes('life')) fail('the store has `keepsTags`, but `facts` names no life', RULES.tagsNeedLife);
  const lacking: Hook[] = regions.readPage === undefined ? ['reader'] : [];
  return cluster.has('reshape') && setup.shiftClock === undefined ? [...lacking, 'shiftClock'] : lacking;
}

/** Rejects with the first broken rule. No consumer runs, and no other cluster is in reach, so only the test changes the topic. */
export async function checkTags(world: BrokerWorld): Promise<void> {
  const { east } = world.clusters;
  const step = { cluster: 'east', peer: 'west', pause: 'none' } as const;
  await world.follow([
    { ...step, type: 'cut' },
    { ...step, type: 'cut', peer: 'north' },
  ]);
  const copies = new AppendedCopies(east, await writeSample(east, 'anna'));
  for (const appends of TRANSACTIONS) await copies.append(appends);
  await copies.check('without any fault');

  for (const type of EVENTS) {
    if (type !== 'crash' && east.setup.backUp === undefined) continue;
    await world.follow([{ ...step, type }]);
    if (type !== 'backUp') await copies.check(EVENT_WORDS[type]);
  }
  if (!east.has('reshape')) return;
  await checkFirstPositions(east);
  await copies.check('after a change of the layout');
}

interface Copy {
  readonly origin: string;
  readonly tag: string;
  readonly name: string;
}

class AppendedCopies {
  readonly #copies: Copy[] = [];

  constructor(
    private readonly cluster: BrokerCluster,
    private readonly sample: Sample,
  ) {}

  async append(appends: readonly Append[]): Promise<void> {
    const { segmentId, data } = this.sample;
    this.#copies.push(...appends.flatMap(copiesOf));
    const found = await withStores(this.cluster, ({ first, topic: name }) =>
      first.transaction(name, async (topic) => {
        for (const { origin, tags } of appends) {
          const batches = tags.map(() => data);
          await topic.append(segmentId, batches, origin, [...tags]);
        }
        return this.#read(topic);
      }),
    );
    compare(this.#copies, found, '`read` in the transaction of `append`');
  }

  check(when: string): Promise<void> {
    const copies = this.#copies;
    return withStores(this.cluster, async ({ first, second, topic }) => {
      compare(copies, await this.#read(first.topic(topic)), `${when}, \`read\``);
      const inPages = await this.#read(first.topic(topic), SMALL_PAGES);
      compare(copies.slice(0, SMALL_PAGES.copies), inPages, `${when}, \`read\` with a small limit`);
      const inTransaction = await first.transaction(topic, (writes) => this.#read(writes));
      compare(copies, inTransaction, `${when}, \`read\` in a transaction`);
      if (second === undefined) return;
      compare(copies, await this.#read(second.topic(topic)), `${when}, \`read\` of \`secondStore\``);
    });
  }

  /** Without `pages`, it reads the segment from its start. */
  async #read(topic: TopicReads<unknown>, pages?: typeof SMALL_PAGES): Promise<StoredBatch<unknown>[]> {
    const { segmentId, position } = this.sample;
    const count = pages?.copies ?? this.#copies.length;
    const found: StoredBatch<unknown>[] = [];
    for await (const batch of batchesOf(topic, segmentId, pages && position, pages?.limit)) {
      if (comparePositions(batch.position, position) > 0) found.push(batch);
      if (found.length === count) break;
    }
    return found;
  }
}

function copiesOf({ origin, tags }: Append): Copy[] {
  return tags.map((tag, i) => ({ origin, tag, name: `batch ${i + 1} of an append of ${tags.length} from ${origin}` }));
}

function compare(copies: readonly Copy[], found: readonly StoredBatch<unknown>[], reader: string): void {
  for (const [i, { origin, tag, name }] of copies.entries()) {
    const batch = found[i];
    if (batch === undefined) fail(`${reader} does not return ${name}`, RULES.appendsAll);
    if (!batch.isCopy) {
      const rule = origin === 'east' ? RULES.ownCopies : RULES.appendsAll;
      fail(`${reader} on east returns ${name} with \`isCopy\` ${show(batch.isCopy)}`, rule);
    }
    // The readers take an empty tag and a missing one for the same.
    const returned = batch.tag ?? '';
    if (returned === tag) continue;
    const rule = brokenRule(returned, tag, copies);
    fail(`${reader} returns ${textOf(returned)} for ${name}, but \`append\` has got ${textOf(tag)}`, rule);
  }
}

function brokenRule(returned: string, tag: string, copies: readonly Copy[]): string {
  if (returned === '' || typeof returned !== 'string') return RULES.tagIsKept;
  if (copies.some((other) => other.tag === returned)) return RULES.tagOfItsBatch;
  return tag.startsWith(returned) ? RULES.tagIsWhole : RULES.tagIsKept;
}

function textOf(tag: string): string {
  return tag === '' ? 'no tag' : `the tag ${show(tag)} (${tag.length} characters)`;
}

function fail(found: string, rule: string): never {
  throw new BrokenInvariant(`tags: ${found}.\n${rule}`);
}
