/** Deliberate bugs in tags, tokens and `sendCopiesOf`, each with the quick test that then fails. */
import { posix } from 'node:path';
import type { TestedMutant } from './mutants.js';

/** `file` is relative to src/replication/cluster. `test` names a file of test/replication/cluster. */
type Row = readonly [what: string, file: string, from: string, to: string, test: string, title: string];

const ROWS: readonly Row[] = [
  [
    'tags have no life',
    'receiver/tag-copies.ts',
    'shortLife(lifeIn(job.request.producer))',
    'undefined',
    'read-topic',
    'the writes of a life that has begun behind its token',
  ],
  [
    'a copy whose position does not rise gets a tag',
    'receiver/tag-copies.ts',
    'if (isHidden) tagger',
    'if (false) tagger',
    'read-topic',
    'hides no message from a consumer on that cluster or on a peer',
  ],
  [
    'the end of a topic is not compared with its stocks',
    'reader/read-topic.ts',
    'if (builder.isFollower) return true;',
    'return true;',
    'read-topic',
    'name unread copies that the standby has deleted once',
  ],
  [
    'a pruning forgets the own batches',
    'layouts/prune.ts',
    'calls.keepsTags ? ids : []',
    '[]',
    'read-topic',
    'name unread own batches that are deleted, or have gone with their segment',
  ],
  [
    'a follower passes gaps',
    'reader/page.ts',
    'if (this.isFollower) return false;',
    '',
    'read-topic',
    'keeps a gap for its consumer',
  ],
  [
    'a rebuilt cluster hides what it lacks',
    'reader/page.ts',
    '!this.hasUntagged && this',
    'false && this',
    'read-topic',
    'name the messages that a rebuilt cluster has not got again',
  ],
  [
    'the origin repeats refilled messages',
    'receiver/tag-copies.ts',
    'isBeyondAll && stock.refilled.precedes(first)',
    'true',
    'send-copies',
    'store nothing twice if the origin was only cut off',
  ],
  [
    'a refill ignores a restore of its peer',
    'receiver/take-refill.ts',
    'Frontier.parse(refill.expected)',
    'Frontier.of()',
    'send-copies',
    'gets no gap if it fails over during the call',
  ],
  [
    'the origin takes back what it has',
    'receiver/take-refill.ts',
    'origin === cluster ?',
    'false ?',
    'send-copies',
    'gets only the messages after its backup',
  ],
  [
    'a refill brings overtaken messages',
    'origins/filter.ts',
    'if (isFork) return withGivenUp(held, tag);',
    'return held;',
    'send-copies',
    'keep a message that its origin has lost and written past',
  ],
  [
    'a refill drops a life that has begun behind',
    'origins/filter.ts',
    'if (isFork) return withGivenUp(held, tag);',
    '',
    'send-copies',
    'gets the writes of a life that had begun behind the life before it',
  ],
  [
    'a refill ignores the list of the origin',
    'refill/topic-refill.ts',
    'peer.name !== origin &&',
    'false &&',
    'send-copies',
    'keep the messages from a peer that the rule of the origin excludes',
  ],
  [
    'a list that looks older is ignored',
    'origins/audience.ts',
    '? sent : commonAudience(stored, sent)',
    '? sent : stored',
    'send-copies',
    'follow the newest list of the origin',
  ],
  [
    'a join at the latest message leaves no trace',
    'receiver/tag-copies.ts',
    'job.skipsHistory === true',
    'false',
    'send-copies',
    'keeps a cluster that has joined at the latest message from hiding the history',
  ],
  [
    'a returned life is reported as lost',
    'topics/lost-life.ts',
    'if (store.keepsTags &&',
    'if (false &&',
    'send-copies',
    'reports no lost life once its messages are back',
  ],
];

export const REGION_MUTANTS: readonly TestedMutant[] = ROWS.map(([what, file, from, to, test, title]) => ({
  what: `a lost region: ${what}`,
  file: posix.join('replication/cluster', file),
  from,
  to,
  test: `replication/cluster/${test}.test.ts`,
  title,
}));
