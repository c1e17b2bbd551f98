/** Answers the question for the generations of the deleted names. */
import { refuseArgument } from '../../../modules/errors.js';
import { pageAfter, readGenerations } from '../generations/index.js';
import type { ClusterStore } from '../store.js';
import type { Answer, ListJob } from '../wire/index.js';
import type { TopicTurns } from './topic-turns.js';

export class GenerationLists<Data> {
  constructor(
    private readonly store: ClusterStore<Data>,
    private readonly turns: TopicTurns,
  ) {}

  async answer({ after }: ListJob, from: string): Promise<Answer> {
    if (after !== undefined && typeof after !== 'string') refuseArgument('`after` of the job', after, 'a name');
    return this.turns.run(JSON.stringify([from]), async () => pageAfter(await readGenerations(this.store), after));
  }
}
