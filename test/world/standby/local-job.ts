/** A job on the standby `b` has a subscription of its own, whose name the pattern matches. It rests between two runs. */
import type { SupervisorStatus } from '../../../src/index.js';
import { BILLING } from '../plan/mix.js';
import { adviceIn, follow } from './advice.js';
import { messagesOn, partitionsOf } from './disks.js';
import type { World } from './world.js';

const JOB = `${BILLING}-report`;
/** A calm topic is read every 12 s, and a new follower starts within 6 s. */
const NOTICE_MS = 20_000;

/** The status must name the job, and its remedy must end that. The job keeps its backlog, and no other cluster gets its subscription. */
export async function addLocalJob(
  world: World,
  statusesAfter: (ms: number) => Promise<readonly SupervisorStatus[]>,
): Promise<void> {
  const { mix, product } = world;
  // With another value of `active`, the pattern selects the job.
  if (!mix.follows || !product.isByPattern || mix.processes.some((name) => product.activeOf(name) !== 'a')) return;
  const [topic = ''] = mix.topics;
  const standby = world.broker('b');
  for (const partition of partitionsOf(standby, topic)) world.subscribe(partition, JOB, 'latest');
  world.application(topic).send();
  const advice = adviceIn(await statusesAfter(NOTICE_MS)).find(({ uncovered }) => uncovered === JOB);
  if (advice === undefined) return world.report('truth: green', `no problem names ${JOB} as not covered`);
  follow(world, advice);
  world.count('advice:local job');
  if ((await statusesAfter(NOTICE_MS)).some(namesJob))
    world.report('progress: problem stays', `the status names ${JOB} after "${advice.remedy}"`);
  if (!messagesOn(standby, topic, JOB).some(({ isOpen }) => isOpen))
    world.report('harm: message', `${JOB} has lost its backlog`);
  for (const broker of world.brokers)
    if (broker !== standby && partitionsOf(broker, topic).some(({ subscriptions }) => subscriptions.has(JOB)))
      world.report('harm: producers', `${broker.name} collects a backlog for ${JOB}`);
  for (const partition of partitionsOf(standby, topic)) partition.unsubscribe(JOB);
}

function namesJob({ problems, topics }: SupervisorStatus): boolean {
  const lines = topics.flatMap(({ subscriptions }) => subscriptions);
  return problems.some(({ cause }) => cause.includes(JOB)) || lines.some(({ subscription }) => subscription === JOB);
}
