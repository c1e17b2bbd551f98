/** The commands of the operator. Each is a process of its own, and a judge gets its result. */
import type { CheckResult } from '../../../src/index.js';
import { sharedAbortController, systemClock } from '../../../src/platform/index.js';
import type { FollowedTopic, ReplicatedTopics } from '../../../src/ports/index.js';
import { replicationOf, switchClassic } from '../../../src/runtime/index.js';
import { verifyReplicated } from '../../../src/runtime/operations/index.js';
import { Commands } from '../actors/commands.js';
import { CODECS } from '../actors/product.js';
import { show } from '../actors/program.js';
import { BILLING } from '../plan/mix.js';
import type { Application } from './application.js';
import { watchDryRun, watchSwitch } from './judge-switches.js';
import { READER } from './product.js';
import type { World } from './world.js';

export class Operator extends Commands<World> {
  /** Compares each direction that the clusters show, as `isthmus verify` does. */
  verify(topic: string): void {
    const { world } = this;
    const judge = world.copies.watchVerify(topic);
    this.judged('verify', judge, async (process) => {
      const clusters = new Map<string, ReplicatedTopics>(
        Array.from(world.product.connect(process, READER), ([name, one]) => [name, one.classicTopics]),
      );
      const { directions } = await replicationOf(clusters, topic);
      const options = { repair: false, codecs: CODECS, onEvent: () => undefined, ...running() };
      const all = directions.map(async ({ from, to }) => {
        const [source, destination] = [from, to].map((name) => clusters.get(name)) as [
          ReplicatedTopics,
          ReplicatedTopics,
        ];
        const senders = directions.flatMap((one) => (one.to === to ? one.from : []));
        return { from, to, ...(await verifyReplicated({ topic, from, to, source, destination }, senders, options)) };
      });
      return Promise.all(all);
    });
  }

  dryRun({ topic, home }: Application, to: string): void {
    if (!this.world.areRelated(home.name, to)) return;
    const judge = watchDryRun(this.world, topic, home.name, to);
    this.judged('dryRun', judge, (process) => this.switching(process, topic, [home.name, to], { isDryRun: true }));
  }

  /** Stops the consumers, runs the command, and starts them on the other cluster if it has succeeded. */
  switch(application: Application, to: string, isForced: boolean): void {
    const { world } = this;
    const { topic, home } = application;
    if (application.isStopped || !world.areRelated(home.name, to)) return;
    application.isStopped = true;
    application.disconnect();
    const judge = watchSwitch(world, application, to, isForced);
    this.judged(
      'switch',
      judge,
      (process) => this.switching(process, topic, [home.name, to], { isForced }),
      (result) => {
        application.isStopped = false;
        if (result?.isApplied) application.moveTo(world.broker(to));
      },
    );
  }

  check(): void {
    const { world } = this;
    this.judged<CheckResult>(
      'check',
      ({ findings }) => world.copies.judgeCheck(findings.map(({ what }) => what)),
      (process) => world.product.supervisor(process).check(),
    );
  }

  private switching(process: string, topic: string, names: readonly string[], flags: object) {
    const all = Array.from(this.world.product.connect(process, READER).values(), (one) => one.followedTopic(topic));
    const [from, to] = names.map((name) => all.find(({ cluster }) => cluster === name)) as [
      FollowedTopic,
      FollowedTopic,
    ];
    return switchClassic({
      ...{ from, to, others: all.filter((one) => one !== from && one !== to), subscription: BILLING },
      ...{
        confirm: async () => true,
        isDryRun: false,
        isForced: false,
        storedRanges: 10_000,
        onWaiting: () => undefined,
        ...running(),
        ...flags,
      },
    });
  }

  /** A command may fail only if something has disturbed it, or if it had to wait for Pulsar's replicator. */
  private judged<T>(
    command: string,
    judge: (result: T) => void,
    work: (process: string) => Promise<T>,
    onEnd?: (result: T | undefined) => void,
  ): void {
    const { world } = this;
    const startMs = world.loop.nowMs;
    this.run(command, work, (result, error) => {
      if (result !== undefined) judge(result);
      else if (world.calmAtMs <= startMs && world.flowsAtMs <= startMs)
        world.report('progress: command', `${command} fails with ${show(error)}`);
      onEnd?.(result);
    });
  }
}

const running = () => ({ clock: systemClock, signal: sharedAbortController().signal });
