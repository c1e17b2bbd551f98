/** Runs one world whose topics Pulsar replicates: a start, the happenings, calm traffic on each cluster, and the last commands. */
import type { SupervisorStatus } from '../../../src/index.js';
import type { Violation } from '../judges/violation.js';
import { Loop } from '../machine/loop.js';
import { type Outcome, runGuarded } from '../run.js';
import { adviceIn, follow } from './advice.js';
import { runAuditAct } from './audit-act/course.js';
import { deselect } from './deselection.js';
import { runLastAct } from './last-act/course.js';
import { SecondInstallation } from './last-act/second-installation.js';
import { addLocalJob } from './local-job.js';
import type { Plan } from './plan.js';
import { NO_LIMITS } from './policies.js';
import { World } from './world.js';

const TICK_MS = 1_000;
/** The time for which the application stays on each cluster at the end. The judges need more than their limit of the follower. */
const VISIT_MS = 16_000;
const OUTAGE_MS = 100_000;
const DELETION_MS = 120_000;
const SETTLE_MS = 300_000;
/** Enough for a problem that shows after a minute, a new file, and two commands for each standby. */
const MAX_STEPS = 14;

export async function runWorld(plan: Plan, onLine?: (line: string) => void): Promise<Outcome> {
  const world = new World(new Loop(plan.seed, onLine), plan.mix);
  await runGuarded(
    world.network,
    onLine !== undefined,
    () => live(world, plan),
    (text) => world.report('crash', text),
  );
  return { violations: [...world.violations.values()], counts: world.counts, events: world.loop.events };
}

async function live(world: World, { mix, happenings }: Plan): Promise<void> {
  const { loop, operator, applications } = world;
  const { lastTrap: kind } = mix;
  const until = async (isOver: () => boolean) => {
    while (!isOver() && world.violations.size === 0) await observe(world);
  };
  const pass = (ms: number, endMs = loop.nowMs + ms) => until(() => loop.nowMs >= endMs);
  const second = mix.lastAct?.second && new SecondInstallation(world, mix.lastAct.second);
  for (const program of world.programs) program.start();
  if (second?.plan.comesEarly) second.start();
  for (const happening of happenings) loop.after(happening.atMs, () => world.happen(happening));
  await pass((happenings.at(-1)?.atMs ?? 0) + 10_000);
  world.waiting = [];
  await until(() => loop.nowMs >= Math.max(world.calmAtMs, world.busyUntilMs));
  // A full quota stays until the judge of harm has seen whose fault it is. Then the operator lifts the limits.
  if (world.flowsAtMs > loop.nowMs) await pass(2 * VISIT_MS);
  for (const broker of world.brokers) world.setPolicies(broker, NO_LIMITS);
  await until(() => loop.nowMs >= world.flowsAtMs && operator.running === 0);
  if (world.violations.size > 0) return;
  if (mix.lastAct?.makesFirstMirror) return runLastAct(world, mix.lastAct, second, () => tick(world));
  const moveTo = (cluster: string) => {
    for (const application of applications) {
      application.comesBack = false;
      application.moveTo(world.broker(cluster));
      application.produce(3_000);
    }
  };
  moveTo('a');
  if (kind !== undefined) {
    for (const topic of mix.topics)
      world.happen({ kind, topic, cluster: 'b', process: '', atMs: 0, ms: 3_000, choice: 0 });
    await pass(VISIT_MS + 4_000);
  }
  // The consumers leave their backlog where it is, so that what a standby has dropped could flow back.
  for (const cluster of [...mix.clusters.slice(1), 'a']) {
    moveTo(cluster);
    await pass(VISIT_MS);
  }
  for (const application of applications) {
    application.calmDown();
    application.send();
  }
  await pass(VISIT_MS);
  // Each problem of syncing must end when the operator does what the status says.
  for (let count = 0; mix.follows && count < MAX_STEPS; count++) {
    await pass(VISIT_MS);
    const statuses = await observe(world);
    // Of three clusters, a stopped standby can still follow a cluster that the consumers have left.
    const all = adviceIn(statuses).sort((x, y) => Number(y.to === 'a') - Number(x.to === 'a'));
    if (all.length === 0 && [...world.consumers.unsettled(statuses)].length === 0) break;
    all.some((advice) => follow(world, advice));
    await until(() => operator.running === 0);
  }
  await settle(world);
  await pass(4_000);
  await until(() => !world.balance.isWaiting);
  for (const topic of mix.topics) operator.verify(topic);
  operator.check();
  await until(() => operator.running === 0);
  if (world.violations.size === 0) await addLocalJob(world, (ms) => pass(ms).then(() => observe(world)));
  if (mix.auditAct !== undefined && world.violations.size === 0)
    return runAuditAct(world, mix.auditAct, () => tick(world));
  if (mix.lastAct !== undefined && world.violations.size === 0)
    return runLastAct(world, mix.lastAct, second, () => tick(world));
  if (mix.follows && mix.lastDeletion !== undefined) {
    const place = { topic: mix.topics[0] ?? '', cluster: 'a', process: '', atMs: 0 };
    const backlogQuota = { limitSize: 3_000, limitTime: -1, policy: 'producer_exception' };
    for (const broker of world.brokers.slice(1)) world.setPolicies(broker, { backlogQuota });
    world.happen({ ...place, kind: 'deleteOriginal', ms: DELETION_MS, choice: mix.lastDeletion });
    await pass(DELETION_MS + VISIT_MS);
    for (const broker of world.brokers) world.setPolicies(broker, NO_LIMITS);
  } else if (mix.follows && mix.lastDeselection !== undefined && world.violations.size === 0)
    return deselect(world, mix.lastDeselection, () => tick(world));
  if (!mix.audit || !mix.hasLastOutage) return;
  for (const topic of mix.topics)
    world.happen({ kind: 'blockAllRoutes', topic, cluster: 'b', process: '', atMs: 0, ms: OUTAGE_MS, choice: 0 });
  await pass(OUTAGE_MS);
}

async function settle(world: World): Promise<void> {
  for (const endMs = world.loop.nowMs + SETTLE_MS; world.violations.size === 0;) {
    const statuses = await observe(world);
    const [line] = world.consumers.unsettled(statuses);
    const all: readonly Violation[] =
      line === undefined
        ? [
            ...world.copies.unsettled(statuses),
            ...world.copies.restingAudits(statuses),
            ...world.losses.unsettled(statuses),
          ]
        : [{ rule: 'progress: problem stays', text: line }];
    const left = all.find(({ known }) => known === undefined) ?? all[0];
    if (left === undefined) return;
    if (world.loop.nowMs >= endMs) world.report(left.rule, left.text, left.known);
  }
}

async function tick(world: World): Promise<readonly SupervisorStatus[]> {
  const statuses: SupervisorStatus[] = [];
  await world.loop.run(TICK_MS);
  for (const program of world.programs) program.askStatus((status) => statuses.push(status));
  await world.loop.run(0);
  world.noteFullQuotas();
  for (const record of world.records) record.observe();
  return statuses;
}

async function observe(world: World): Promise<readonly SupervisorStatus[]> {
  const statuses = await tick(world);
  world.harm.observe();
  world.consumers.observe();
  world.consumers.judgeStatus(statuses);
  world.balance.judgeStatus(statuses);
  world.copies.judgeStatus(statuses);
  world.losses.judgeStatus(statuses);
  world.recoveryPoint.judgeStatus(statuses);
  if (world.mix.isOnCall && world.operator.running === 0)
    adviceIn(statuses).some((advice) => advice.remedy.includes(' is lost') && follow(world, advice));
  return statuses;
}
