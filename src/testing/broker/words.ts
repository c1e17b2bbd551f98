/** Puts a history of `testBroker` into plain words. */
import {
  type Form,
  type Habits,
  type History,
  KEYS,
  type Pause,
  requestOf,
  type Step,
  type Target,
} from './history.js';
import type { LinkFault } from './simulated-link.js';

const FATES: Readonly<Record<LinkFault, string>> = {
  loseRequest: 'will be lost',
  loseResponse: 'will arrive, but its response will be lost',
  delayRequest: 'will arrive late',
  delayResponse: 'will get its response late',
  timeOut: 'will time out, and arrive late',
  repeat: 'will arrive twice at the same time',
};

const PAUSES: Readonly<Record<Pause, string>> = {
  none: '',
  short: '; a moment passes',
  usual: '; some time passes',
  long: '; a long time passes',
  minute: '; more than a minute passes',
};

export const EVENT_WORDS = {
  backUp: 'after a backup',
  crash: 'after a crash',
  failOver: 'after a failover under the running broker',
  restore: 'after a stop and a restore',
};

export const RULES = {
  position:
    'Check that a write computes its position with `nextPosition`, under the lock of its segment. A time from before the lock, such as `now()` of PostgreSQL, can lie behind a batch that the loop has read.',
  deletion:
    'Check that `read` returns `deletedUpTo`: the position of the last deleted batch of the segment that is no copy. Write it in the transaction that deletes, and read it together with the batches.',
  generation:
    'Check that a deletion raises the generation of the name, as `deleteTopic` of isthmus does, that `facts` keeps returning that generation, and that a new topic gets it. Delete the batches of that topic with it, and nothing of another topic.',
  replica:
    'Check that `read` asks the same server as `layout`. After a seal, the first empty read ends the segment, so the last batches are lost if a replica lacks them.',
  tagIsKept:
    'A store with `keepsTags` must store each tag with its copy, in the same transaction, and each `read` must return it unchanged.',
  tagOfItsBatch: 'Each batch of an `append` has its own tag: store `tags[i]` with `batches[i]`, in that order.',
  tagIsWhole: 'Store the whole tag. Most tags are short, but a tag after a merge can have thousands of characters.',
  tagsNeedLife: 'A store with `keepsTags` must name its life, because a token must notice a failover or a restore.',
  appendsAll: '`read` must return each batch of an `append`, in its order, and with `isCopy: true`.',
  ownCopies:
    '`read` must return each batch of an `append` with `isCopy: true`, also if `origin` is the name of this cluster. A rebuilt cluster gets its own messages back in that way.',
  firstPosition:
    'A store with `keepsTags` must begin each new segment after the last positions of its parents, whatever its clock says. Give `nextPosition` the highest position of the topic for the first batch of a segment.',
  tags: 'Check that each `read` returns each copy with `isCopy: true` and the unchanged tag that `append` has got for it, and that each new segment begins after the last positions of its parents.',
};

export function describeHistory({ steps }: History, habits: Habits): string[] {
  const lines = steps.map((step, i) => `${i + 1}. ${textOf(step, habits)}${PAUSES[step.pause]}`);
  return [...lines, lastLineOf(steps), ...rulesOf(steps)];
}

function lastLineOf(steps: readonly Step[]): string {
  const hasDeletion = steps.some(({ type }) => type === 'deleteTopic');
  const isLost = steps.findLast(({ type }) => type === 'lose' || type === 'rebuild')?.type === 'lose';
  const events = [
    'Then all faults end',
    ...(hasDeletion ? ['the other clusters delete the same topics'] : []),
    ...(isLost ? ['the lost cluster is rebuilt'] : []),
    'and the clusters catch up.',
  ];
  const hasRead = steps.some(({ type }) => type === 'readTopic');
  return `${events.join(', ')}${hasRead ? ' The consumer with the token reads on each cluster.' : ''}`;
}

/** Each step of a shrunk history is needed for its failure, so some steps point to the rule that the broker may have broken. */
function rulesOf(steps: readonly Step[]): string[] {
  const held = steps.findIndex((step) => step.type === 'hold' && step.target === 'produce');
  const racing = held < 0 ? [] : steps.slice(held).filter(({ type }) => type === 'write' || type === 'secondWrite');
  return [
    ...(racing.length > 1 ? [RULES.position] : []),
    ...(steps.some(({ type }) => type === 'expire') ? [RULES.deletion] : []),
    ...(steps.some(({ type }) => type === 'deleteTopic') ? [RULES.generation] : []),
    ...(steps.some(({ type }) => type === 'pauseReplica') ? [RULES.replica] : []),
    ...(steps.some(({ type }) => type === 'readTopic' || type === 'lose') ? [RULES.tags] : []),
  ];
}

function textOf(step: Step, habits: Habits): string {
  const { cluster, peer } = step;
  switch (step.type) {
    case 'write':
    case 'secondWrite': {
      const keys = textOfKeys(step.keys);
      const producer = step.type === 'write' ? 'a producer' : 'a second producer';
      return `${producer} writes to ${cluster}${step.times === 1 ? '' : ` ${step.times} times`}, with ${keys}`;
    }
    case 'writeTopic':
      return `a producer writes to the topic ${step.topic} on ${cluster}, which is created if it is missing, with ${textOfKeys(step.keys)}`;
    case 'deleteTopic':
      return `${cluster} deletes the topic ${step.topic}`;
    case 'reshape':
      return `${cluster} changes its layout to ${textOfForm(step.form)}`;
    case 'prune':
      return `${cluster} prunes`;
    case 'expire':
      return `the retention of ${cluster} deletes what its consumer has read`;
    case 'pauseReplica':
      return `the replica of ${cluster} begins to lag`;
    case 'consume':
      return `the consumer on ${cluster} reads all that is there`;
    case 'readTopic': {
      const amount = step.maxBatches === undefined ? 'all that is there' : `a page of up to ${step.maxBatches} batches`;
      return `the consumer with the token reads ${amount} on ${cluster}`;
    }
    case 'lose':
      return `${cluster} is lost with its store`;
    case 'sendCopies':
      return 'each survivor calls `sendCopiesOf` for the lost cluster';
    case 'rebuild':
      return 'the lost cluster starts on an empty store, and the survivors call `sendCopiesOf` for it';
    case 'crash':
      return `${cluster} crashes, and starts again`;
    case 'cut':
      return `${cluster} and ${peer} can no longer reach each other`;
    case 'heal':
      return `the network between ${cluster} and ${peer} works again`;
    case 'catchUp':
      return 'all faults end, and the clusters catch up';
    case 'backUp':
      return `${cluster} is backed up`;
    case 'restore':
      return `${cluster} stops, goes back to its backup, and starts again`;
    case 'failOver':
      return `the store of ${cluster} goes back to its backup, under the running broker`;
    case 'breakDecode':
      return `${cluster} can no longer decode a batch`;
    case 'unreliableLink':
      return `from now on, some requests from ${cluster} to ${peer} or their responses are lost, late or repeated`;
    case 'unreliableStore':
      return `from now on, some statements fail in the loops of ${cluster}`;
    case 'strike':
      return `the next request \`${requestOf(habits, step.request)}\` from ${cluster} to ${peer} ${FATES[step.fault]}`;
    case 'failInTurn':
      return `each statement of ${textOfTarget(step.target, step, habits)} will fail in turn, and the call will be repeated`;
    case 'replayInTurn':
      return `the next requests \`${requestOf(habits, step.request)}\` to ${cluster} will arrive again and again, while each of their statements fails in turn`;
    case 'hold':
      return `statement ${step.statements + 1} of ${textOfTarget(step.target, step, habits)} will wait for the next steps`;
    case 'crashWithin':
      return `${cluster} will crash before statement ${step.statements + 1} of ${textOfTarget(step.target, step, habits)}`;
  }
}

function textOfKeys(keys: readonly string[]): string {
  return keys.join() === KEYS.join() ? 'keys of all segments and buckets' : `the keys ${keys.join(', ')}`;
}

function textOfTarget(target: Target, { cluster }: Step, habits: Habits): string {
  if (typeof target === 'number') return `the next request \`${requestOf(habits, target)}\` to ${cluster}`;
  return target === 'loops' ? `the loops of ${cluster}` : `the next \`${target}\` on ${cluster}`;
}

function textOfForm({ boundaries, buckets }: Form): string {
  const starts = boundaries.map((boundary) => `0x${boundary.toString(16)}`).join(', ');
  const segments = boundaries.length === 0 ? 'one segment' : `segments that meet at ${starts}`;
  return buckets === 1 ? segments : `${segments}, with ${buckets} buckets`;
}
