/** Messages whose advice would lose or duplicate rows, or would lead to the next refusal. */
import type { TestedMutant } from './mutants.js';

export const ADVICE_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'advice: lost progress is answered by emptying the tables',
    file: 'forwarding/postgres/lost-progress.ts',
    from: 'keep the rows and continue from known offsets',
    to: 'empty your tables',
    test: 'forwarding/postgres/lost-progress.test.ts',
  },
  {
    what: 'advice: a topic with offsets in from is told to set an option that is refused beside them',
    file: 'forwarding/kafka/decide/identity.ts',
    from: 'settings.fromOffsets.size === 0',
    to: 'true',
    test: 'forwarding/kafka/identity.test.ts',
    title: 'a stop names newIdIsNewTopic',
  },
  {
    what: 'advice: the entries of a stop replace the other entries of restartAt',
    file: 'forwarding/kafka/decide/reports.ts',
    from: 'with these entries added to restartAt',
    to: 'with restartAt',
    test: 'forwarding/kafka/identity.test.ts',
    title: 'a stop names newIdIsNewTopic',
  },
];
