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

export const RULES = {
  position:
    'Check that a write computes its position with `nextPosition`, under the lock of its segment. A time from before the lock, such as `now()` of PostgreSQL, can lie behind a batch that the loop has read.',
  deletion:
    'Check that `read` returns `deletedUpTo`: the position of the last deleted batch of the segment that is no copy. Write it in the transaction that deletes, and read it together with the batches.',
  generation:
    'Check that a deletion raises the generation of the name, as `deleteTopic` of isthmus does, that `facts` keeps returning that generation, and that a new topic gets it. Delete the batches of that topic with it, and nothing of another topic.',
  replica:
    'Check that `read` asks the same server as `layout`. After a seal, the first empty read ends the segment, so the last batches are lost if a replica lacks them.',
};

export function describeHistory({ steps }: History, habits: Habits): string[] {
  const lines = steps.map((step, i) => `${i + 1}. ${textOf(step, habits)}${PAUSES[step.pause]}`);
  return [...lines, lastLineOf(steps), ...rulesOf(steps)];
}

function lastLineOf(steps: readonly Step[]): string {
  const hasDeletion = steps.some(({ type }) => type === 'deleteTopic');
  return `Then all faults end, ${hasDeletion ? 'the other clusters delete the same topics, ' : ''}and the clusters catch up.`;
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
