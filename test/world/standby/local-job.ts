/** A job on the standby `b` has a subscription of its own, whose name the pattern matches. It rests between two runs. */
import type { SupervisorStatus } from '../../../src/index.js';
import { BILLING } from '../plan/mix.js';
import { adviceIn, follow } from './advice.js';
import { historyOf, idOf, messagesOn, partitionsOf } from './disks.js';
import { lossProblems } from './judge-losses.js';
import type { World } from './world.js';

const JOB = `${BILLING}-report`;
/** A calm topic is read every 12 s, and a new follower starts within 6 s. */
const NOTICE_MS = 20_000;
/** The audit compares every 30 s. */
const COMPARED_MS = 70_000;

type StatusesAfter = (ms: number) => Promise<readonly SupervisorStatus[]>;

/** The status must name the job, and its remedy must end that. The job keeps its backlog, and no other cluster gets its subscription. */
export async function addLocalJob(world: World, statusesAfter: StatusesAfter): Promise<void> {
  const { mix, product } = world;
  // With another value of `active`, the pattern selects the job.
  if (!mix.follows || !product.isByPattern || mix.processes.some((name) => product.activeOf(name) !== 'a')) return;
  const [topic = ''] = mix.topics;
  const standby = world.broker('b');
  for (const partition of partitionsOf(standby, topic)) world.subscribe(partition, JOB, 'latest');
  const earlier = historyOf(standby, topic).length;
  const backlog = () => historyOf(standby, topic).slice(earlier).map(idOf);
  world.application(topic).send();
  const advice = adviceIn(await statusesAfter(NOTICE_MS)).find(({ uncovered }) => uncovered === JOB);
  if (advice === undefined) return world.report('truth: green', `no problem names ${JOB} as not covered`);
  if (backlog().length === 0) await replaceDroppedCopy(world, topic, statusesAfter);
  follow(world, advice);
  world.count('advice:local job');
  if ((await statusesAfter(NOTICE_MS)).some(namesJob))
    world.report('progress: problem stays', `the status names ${JOB} after "${advice.remedy}"`);
  const open = messagesOn(standby, topic, JOB).flatMap(({ id, isOpen }) => (isOpen ? id : []));
  if (open.length === 0 || backlog().some((id) => !open.includes(id)))
    world.report('harm: message', `${JOB} has lost its backlog`);
  for (const broker of world.brokers)
    if (broker !== standby && partitionsOf(broker, topic).some(({ subscriptions }) => subscriptions.has(JOB)))
      world.report('harm: producers', `${broker.name} collects a backlog for ${JOB}`);
  for (const partition of partitionsOf(standby, topic)) partition.unsubscribe(JOB);
}

/** The job's message has not reached the standby. An audit must show that, and the job gets a message of its own cluster instead. */
async function replaceDroppedCopy(world: World, topic: string, statusesAfter: StatusesAfter): Promise<void> {
  if (!world.mayDropCopiesOf('a')) return world.report('messages: lost', `the message for ${JOB} does not reach b`);
  world.count('local job:its copy is dropped');
  world.application(topic).send({}, 1, world.broker('b'));
  if (!world.mix.audit || world.lacksPositions('a')) return;
  const problems = lossProblems(await statusesAfter(COMPARED_MS), { topic, from: 'a', to: 'b' });
  if (problems.length > 0) world.count('local job:the audit shows its dropped copy');
  else world.report('truth: silent loss', `b has dropped the message for ${JOB}, and the status shows no loss`);
}

function namesJob({ problems, topics }: SupervisorStatus): boolean {
  const lines = topics.flatMap(({ subscriptions }) => subscriptions);
  return problems.some(({ cause }) => cause.includes(JOB)) || lines.some(({ subscription }) => subscription === JOB);
}
