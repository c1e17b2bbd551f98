/** The course of the last act. All is calm, and the standbys get a quota. The steps of the plan follow, and then traffic. */
import type { SupervisorStatus } from '../../../../src/index.js';
import { EVICTION } from '../../broker/quotas.js';
import { BILLING } from '../../plan/mix.js';
import { partitionsOf } from '../disks.js';
import { type Installation, READER, STATE_NAMESPACE } from '../product.js';
import type { SubscriptionRecord } from '../record.js';
import type { World } from '../world.js';
import { MirrorJudge, mirrorsIn } from './judge-mirrors.js';
import { ObedientOperator } from './obedient-operator.js';
import type { Deselection, JobPlan, LastAct } from './plan.js';
import { RestingJob } from './resting-job.js';
import { FOR_EVER_MS, type SecondInstallation } from './second-installation.js';
import { QUOTA_BYTES, Traffic } from './traffic.js';

/** The traffic rises to its share of the quota, and the act ends a while later. A job's backlog grows faster. */
const TRAFFIC_SECONDS = { rising: 100, all: 130, whileDown: 70 };
/** A new process has become the leader, and has found the topics. */
const START_SECONDS = 25;
/** Two files run side by side for this long. A shorter time looks like the rollout of one new file. */
const BESIDE_SECONDS = 50;
/** While isthmus is down, the job's backlog grows at most to this share of the quota. */
const JOB_FILL = 0.85;

/** Lets a second pass, and returns the statuses of the first installation. */
type Tick = () => Promise<readonly SupervisorStatus[]>;

export async function runLastAct(world: World, act: LastAct, second: SecondInstallation | undefined, tick: Tick) {
  if (act.makesFirstMirror) await resyncTo(world, 'b', tick);
  if (act.isSwitched) await switchTo(world, 'b', tick);
  const mirrors = mirrorsIn(world, await tick(), BILLING);
  world.count(`last act:${mirrors.length > 0 ? 'begins' : 'has no mirror'}`);
  if (mirrors.length > 0) await new Course(world, act, second, tick, mirrors).run();
}

/** Returns as soon as a status shows a mirror. */
async function resyncTo(world: World, cluster: string, tick: Tick): Promise<void> {
  for (const { topic, home } of world.applications) world.operator.resync(topic, [home.name, cluster], true);
  for (let second = 0; second < START_SECONDS; second++) {
    if (mirrorsIn(world, await tick(), BILLING).length > 0) return;
  }
}

async function switchTo(world: World, cluster: string, tick: Tick): Promise<void> {
  for (const one of world.applications) world.operator.switch(one, cluster, { isForced: false, confirms: true });
  while (world.operator.running > 0) await tick();
  for (let second = 0; second < START_SECONDS; second++) {
    if (second % 5 === 0) sendOne(world);
    await tick();
  }
}

function sendOne({ applications }: World): void {
  for (const application of applications) application.send();
}

class Course {
  private readonly operator: ObedientOperator;
  private readonly judge: MirrorJudge;
  private readonly traffic: Traffic;
  private job: RestingJob | undefined;
  private statuses: readonly SupervisorStatus[] = [];

  constructor(
    private readonly world: World,
    private readonly act: LastAct,
    private readonly second: SecondInstallation | undefined,
    private readonly tick: Tick,
    private readonly mirrors: readonly SubscriptionRecord[],
  ) {
    this.judge = new MirrorJudge(world, mirrors);
    this.traffic = new Traffic(world, mirrors);
    this.operator = new ObedientOperator(world, ({ topic, to, subscription }) => {
      const record = this.job?.hasBegun ? this.job.record : undefined;
      const isOfJob = record?.topic === topic && record?.broker.name === to;
      return subscription === BILLING && (isOfJob || world.product.deselection === undefined);
    });
  }

  async run(): Promise<void> {
    const { world, act, second } = this;
    const backlogQuota = { limitSize: QUOTA_BYTES, limitTime: -1, policy: act.policy };
    for (const broker of new Set(this.mirrors.map((one) => one.broker))) world.setPolicies(broker, { backlogQuota });
    if (act.hasLeastToken) await this.useLeastToken();
    if (second !== undefined) await this.letSecondCome(second);
    if (act.change === 'deleted') this.deleteOriginal();
    else if (act.change !== undefined) await this.stopSyncing(act.change);
    for (const { broker, topic } of act.reloads ? this.mirrors : [])
      for (const { name } of partitionsOf(broker, topic)) broker.unload(name);
    await this.runTraffic();
    await this.untilCommandsEnd();
    if (world.violations.size === 0) await this.job?.runLast();
    for (const { broker, topic } of this.mirrors)
      if (!partitionsOf(broker, topic).some(({ subscriptions }) => subscriptions.has(BILLING)))
        world.count('mirror:a former one is gone');
  }

  private async useLeastToken(): Promise<void> {
    const { world, act } = this;
    world.count(`least token:a quota that ${act.policy === EVICTION ? 'evicts' : 'blocks'}`);
    for (const broker of world.brokers) broker.setRights(STATE_NAMESPACE, READER, ['produce', 'consume']);
    world.product.role = READER;
    await this.whileDown(() => this.pass(1));
    await this.pass(START_SECONDS);
  }

  private async letSecondCome(second: SecondInstallation): Promise<void> {
    second.come();
    await this.pass(BESIDE_SECONDS, (count) => count % 5 === 0 && sendOne(this.world));
    if (second.plan.sharesState) await this.whileDown(() => this.pass(10));
  }

  private deleteOriginal(): void {
    this.judge.isOriginalDeleted = true;
    for (const application of this.world.applications) {
      const { home, topic } = application;
      application.stop(FOR_EVER_MS);
      for (const partition of partitionsOf(home, topic)) partition.unsubscribe(BILLING);
      this.world.record(home, topic).onLost();
    }
  }

  private async stopSyncing(how: Deselection): Promise<void> {
    const { world, act } = this;
    if (act.job === undefined) await this.deselect(how);
    else await this.runJob(act.job, how);
    if (!act.endsAtOnce || world.product.deselection === undefined) return;
    for (const { topic, home } of world.applications) {
      await this.untilCommandsEnd();
      this.operator.run(world.product, ['end', topic]);
      if (home.name !== 'a') world.count('end:after a switch');
    }
    await this.untilCommandsEnd();
  }

  private async deselect(how: Deselection): Promise<void> {
    const { world } = this;
    if (how === 'removed') return this.whileDown(async () => this.editFile(how));
    this.editFile(how);
    for (const program of world.programs) program.reload();
  }

  private editFile(how: Deselection): void {
    this.world.product.deselection = how;
    this.judge.onDeselected();
  }

  private async runJob(when: JobPlan, how: Deselection): Promise<void> {
    const { world, act } = this;
    const job = new RestingJob(world, this.mirrors[0] as SubscriptionRecord);
    const application = world.application(job.record.topic);
    this.job = job;
    if (when === 'before') {
      await this.deselect(how);
      // The operator follows no advice before the job has taken the mirror.
      for (let second = 0; second < START_SECONDS; second++) await this.tick();
    }
    await this.whileDown(async () => {
      for (let i = 0; i < 5; i++) application.send();
      // Nor does the operator follow the advice of a second installation now. The job would otherwise create a subscription of its own.
      for (let second = 0; second < 2; second++) await this.tick();
      await job.runFirst();
      await this.pass(TRAFFIC_SECONDS.whileDown, () => this.traffic.sendUpTo(Math.min(act.fill, JOB_FILL)));
      if (when === 'meanwhile') this.editFile(how);
      // As the manual says, a mirror that is still selected follows again as soon as the application acknowledges.
      if (when === 'advised') application.stop(FOR_EVER_MS);
    });
    if (!job.hasBegun) return;
    world.count(`job:deselected ${when}`);
    if (act.fill >= JOB_FILL && act.policy !== EVICTION) world.count('job:rests near a quota that blocks');
    if (when !== 'advised') return;
    await this.untilAdvisedToDeselect();
    await this.deselect(how);
    await this.pass(5);
    application.stops--;
  }

  private async untilAdvisedToDeselect(): Promise<void> {
    const isAdvised = ({ problems }: SupervisorStatus) =>
      problems.some(({ remedy }) => remedy.includes('take it out of subscriptions'));
    for (let second = 0; second < 90 && !this.statuses.some(isAdvised); second++) await this.pass(1);
    if (this.statuses.some(isAdvised)) this.world.count('advice:deselect');
  }

  private async runTraffic(): Promise<void> {
    const { world, act, second } = this;
    for (const application of act.consumersRest ? world.applications : []) application.pause(FOR_EVER_MS);
    await this.pass(TRAFFIC_SECONDS.all, (count) => {
      this.traffic.sendUpTo(act.fill * Math.min(1, count / TRAFFIC_SECONDS.rising));
      if (count % 15 === 0) sendOne(this.world);
      if (count !== second?.plan.goesAt) return;
      second.go();
      this.judge.onSecondGone();
      // The first installation may have to take the lead.
      if (second.plan.sharesState) this.judge.startedAtMs = world.loop.nowMs;
    });
  }

  /** Stops the processes of the first installation, and starts them again afterwards. */
  private async whileDown(meanwhile: () => Promise<void>): Promise<void> {
    const { programs, loop } = this.world;
    const endings = () => programs.reduce((sum, { endedAtMs }) => sum + endedAtMs.length, 0);
    const expected = endings() + programs.length;
    for (const program of programs) program.restart('stopped', FOR_EVER_MS);
    while (endings() < expected) await this.tick();
    await meanwhile();
    for (const program of programs) program.start();
    this.judge.startedAtMs = loop.nowMs;
  }

  private async untilCommandsEnd(): Promise<void> {
    while (this.world.operator.running > 0 && this.world.violations.size === 0) await this.pass(1);
  }

  /** Calls `each` before each second. The judge and the operator then read the statuses. */
  private async pass(seconds: number, each?: (second: number) => unknown): Promise<void> {
    const { world, second } = this;
    for (let count = 0; count < seconds && world.violations.size === 0; count++) {
      each?.(count);
      this.statuses = await this.tick();
      const ofSecond = (await second?.tick()) ?? [];
      this.judge.judge(this.statuses, ofSecond);
      this.obey(world.product, this.statuses);
      if (second !== undefined) this.obey(second, ofSecond);
      second?.followUncovered(ofSecond);
    }
  }

  private obey(installation: Installation, statuses: readonly SupervisorStatus[]): void {
    const { judge, operator } = this;
    for (const problem of statuses.flatMap(({ problems }) => problems)) {
      if (problem.command?.[0] !== 'accept-loss') operator.follow(installation, problem);
      else if (judge.isAllCounted) operator.follow(installation, problem, () => judge.onAccepted());
    }
  }
}
