/** Answers the question for the generations of the deleted names. All pages of a round come from one list of the store. */
import { refuseArgument } from '../../../modules/errors.js';
import { digestOf, pageAfter, readGenerations, sortedByName } from '../generations/index.js';
import type { Now, TopicRule } from '../options.js';
import type { ClusterStore, TopicId } from '../store.js';
import { admits } from '../topic-rule.js';
import type { Answer, Listed, ListJob } from '../wire/index.js';
import { throwWithoutNames } from './disclosure.js';
import type { TopicTurns } from './topic-turns.js';

/** The last page of a round can have gone to another process. The list of that round must not serve the next round. */
const KEEP_MS = 60_000;

interface SortedList {
  readonly topics: readonly TopicId[];
  readonly digest: string;
  readonly readMs: number;
}

export class GenerationLists<Data> {
  /** The newest list, until a sender has got its last page. All senders without a rule share it. */
  #kept: SortedList | undefined;

  constructor(
    private readonly store: ClusterStore<Data>,
    private readonly turns: TopicTurns,
    private readonly now: Now,
  ) {}

  async answer(job: ListJob, from: string, readRule: () => Promise<TopicRule | undefined>): Promise<Answer> {
    const { after } = job;
    if (after !== undefined && typeof after !== 'string') refuseArgument('`after` of the job', after, 'a name');
    return this.turns.run(JSON.stringify([from]), async () => {
      const rule = await readRule();
      return rule === undefined ? this.#page(job) : this.#admittedPage(job, rule);
    });
  }

  /** Each page reads the store, because the rule can change between two pages. The digest too covers only the admitted names. */
  async #admittedPage({ after, unless }: ListJob, rule: TopicRule): Promise<Listed> {
    const all = await readGenerations(this.store).catch((cause: unknown) => throwWithoutNames(rule, cause));
    const topics = all.filter(({ name }) => admits(rule, name));
    const digest = digestOf(topics);
    return { ...pageAfter(digest === unless ? [] : sortedByName(topics), after), digest };
  }

  /** A first page always reads the store, because any process can have deleted a topic. */
  async #page({ after, unless }: ListJob): Promise<Listed> {
    const kept = this.#kept;
    if (kept !== undefined && Math.abs(this.now() - kept.readMs) >= KEEP_MS) this.#kept = undefined;
    if (after !== undefined && this.#kept !== undefined) return this.#pageOf(this.#kept, after);
    const topics = await readGenerations(this.store);
    const digest = digestOf(topics);
    if (digest === unless) return { type: 'listed', topics: [], hasMore: false, digest };
    return this.#pageOf({ topics: sortedByName(topics), digest, readMs: this.now() }, after);
  }

  #pageOf(list: SortedList, after: string | undefined): Listed {
    const page = pageAfter(list.topics, after);
    this.#kept = page.hasMore ? list : undefined;
    return { ...page, digest: list.digest };
  }
}
