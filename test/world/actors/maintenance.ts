/** The commands with which the operator looks after replication: check, pause, skip, accept-loss, reset, repair and end. */

import type { SupervisorStatus } from '../../../src/index.js';
import { askMembers, type PulsarConnection, storeOf } from '../../../src/pulsar/adapter/cluster/index.js';
import type { Broker } from '../broker/broker.js';
import { deletedWithDestination, missingOf } from '../judges/copies.js';
import { type Direction, isAt, type Reset } from '../judges/record.js';
import { uses } from '../plan/features.js';
import { chosen, type Happening } from '../plan/happening.js';
import { BILLING } from '../plan/mix.js';
import type { World } from '../world.js';

/** For this time after the last fault, the operator lets a slow consumer work on its backlog. */
const PATIENCE_MS = 300_000;

export class Maintenance {
  /** The commands that may run only once at a time, each with its topic. */
  private readonly busy = new Set<string>();
  private readonly everPaused = new Set<Direction>();

  constructor(private readonly world: World) {}

  /** With `mustBeReady`, it may find no fault. A broker whose tasks stall does so for ever, so it gets a second attempt. */
  check(mustBeReady = false, mayRepeat = this.world.mix.broker.stallShare !== undefined): void {
    const { world } = this;
    world.operator.run(
      'check',
      (process) => world.product.supervisor(process).check(),
      (result, error) => {
        if (result !== undefined) world.record.count(`check:${result.isReady ? 'ready' : 'faults'}`);
        if (!mustBeReady || result?.isReady) return;
        if (mayRepeat) return this.check(true, false);
        const faults = result?.findings.flatMap(({ severity, what }) => (severity === 'fault' ? what : []));
        world.report([{ rule: 'truth: false fault', text: `check finds ${faults?.join('; ') ?? error}` }]);
      },
    );
  }

  /** Pauses one direction, and resumes it when the time of the happening has passed. */
  pause(happening: Happening): void {
    const { operator, record, loop, directions } = this.world;
    const direction = chosen(
      happening,
      directions.filter(({ topic }) => topic === happening.topic),
    );
    if (direction === undefined || !this.take(`pause ${direction.topic}`)) return;
    this.everPaused.add(direction);
    operator.insist('pause', this.setting('pause', direction), (isDone) => {
      const pause = { ...direction, fromMs: loop.nowMs, untilMs: loop.nowMs + happening.ms };
      if (isDone) record.pauses.push(pause);
      operator.later(happening.ms, () => this.resume(direction));
    });
  }

  /** The manual: a restored destination has the pauses of its backup again. */
  resumeAfterRestore(cluster: string): void {
    for (const direction of this.everPaused) if (direction.to === cluster) this.resume(direction);
  }

  /** Does what the status asks for, in the situations for which the manual needs an operator. */
  followRemedy({ code, cause, place }: SupervisorStatus['problems'][number]): void {
    const { directions, mix, record, operator, consumers } = this.world;
    // The stop of a one-way topic can be against its direction.
    const stopped = directions.find((one) => isAt(place, one) || isAt(place, { ...one, from: one.to, to: one.from }));
    if (code === 'syncingStopped' && stopped !== undefined) operator.settleStop(stopped);
    // A consumer can have strayed from an active cluster that replicates to no other.
    const own = directions.find(
      ({ topic, from }) => topic === place.topic && from === consumers.get(topic)?.broker.name,
    );
    if (code === 'failoverAtRisk' && place.from === undefined && own !== undefined) operator.settleStop(own);
    const direction = directions.find((one) => isAt(place, one));
    if (direction === undefined) return;
    if (code === 'mirrorNotSelected' && cause.includes('with the topic')) this.deleteCopy(direction);
    if (code === 'messagesGivenUp') this.acceptGivenUp(direction);
    if (code === 'failoverAtRisk' && cause.includes('an unfinished switch')) operator.settleStop(direction);
    if (code === 'failoverAtRisk' && cause.includes('until consumers acknowledge')) this.endWait(direction);
    if (code === 'failoverAtRisk' && cause.includes('no position of the consumers')) this.letConsumerRun(direction);
    if (code === 'failoverAtRisk' && cause.startsWith(`${direction.from} has no subscription`)) this.prepare(direction);
    const isTooSmall = uses(mix, 'smallDestination') && direction.from === 'a' && direction.to === 'b';
    if (code === 'entryHeld' && isTooSmall) this.skip(direction);
    // The manual: a process that a full quota refuses lets the pin pass its copies, which the next process then cannot find.
    const isPinLost = code === 'segmentStopped' && cause.startsWith('pinLost');
    if (isPinLost && record.counts.has('broker:quotaRefusal')) this.resetDirection(direction, undefined);
  }

  /** isthmus creates a mirror only while the consumers' cluster responds. After its loss, the manual lets the operator create it. */
  private prepare({ topic, from }: Direction): void {
    const { operator, consumers, broken } = this.world;
    if (broken.has(consumers.get(topic)?.broker.name ?? '')) operator.createSubscription(topic, from);
  }

  /** No application needs the subscription that isthmus has created with the topic. It stays until the faults have ended. */
  private deleteCopy({ topic, to }: Direction): void {
    const { loop, calmAtMs, waiting, operator, consumers, record } = this.world;
    const broker = this.world.broker(to);
    const isCalm = loop.nowMs > calmAtMs && waiting.length === 0 && operator.running === 0;
    if (!isCalm || !broker.isUp || consumers.get(topic)?.broker === broker) return;
    record.count('copied subscription:deleted');
    broker.controller.unsubscribe(topic, BILLING);
  }

  /** The judge of consumers has seen each of those acknowledgements. */
  private acceptGivenUp({ to }: Direction): void {
    const { operator, product, record, broken } = this.world;
    if (broken.has(to) || operator.running > 0) return;
    record.count('copied subscription:gave way');
    const accept = async (process: string) => {
      const state = product.connect(process).get(to)?.state;
      await state?.loadRoles('');
      for (const loss of state?.mirrors.acceptable() ?? []) await loss.accept();
    };
    operator.run('acceptLoss', accept, () => undefined);
  }

  /**
   * A standby waits for an acknowledgement. If there was none, the resync that the status names ends that. If isthmus was down or cut off
   * at the last one, the next messages must. Otherwise isthmus has overlooked it, and the problem stays.
   */
  private endWait(direction: Direction): void {
    const { world } = this;
    const { topic, from } = direction;
    if (world.loop.nowMs <= world.calmAtMs || world.operator.running > 0) return;
    const lastMs = world.consumers.get(topic)?.acknowledgedAtMs.get(from);
    if (lastMs === undefined) world.operator.resync(direction);
    else if (world.wasBlindAt(lastMs) && this.take(`send ${topic} ${from} ${world.calmAtMs}`))
      world.producer(from).sendToEachSegment(topic);
  }

  /** The first position needs a consumer that has caught up once. A slow one can take longer for that than a world may settle. */
  private letConsumerRun({ topic }: Direction): void {
    const { loop, calmAtMs, consumers } = this.world;
    if (loop.nowMs > calmAtMs + PATIENCE_MS) consumers.get(topic)?.speedUp();
  }

  /** Asks the processes to skip the entries that they hold. */
  skip(direction: Direction): void {
    const { topic, from } = direction;
    const { operator, record } = this.world;
    if (!this.take(`skip ${topic}`)) return;
    operator.run(
      'skip',
      (process) => {
        const { state, store } = this.recordsOf(direction, process);
        return askMembers(state, store, { action: 'skip', topic, from });
      },
      (answers) => {
        this.busy.delete(`skip ${topic}`);
        if (answers !== undefined) record.count('skip:applied');
      },
    );
  }

  /** Follows the remedy of `topicStuck`, once a status names the segment. */
  unloadWhenStuck(broker: Broker, segment: string): void {
    const { programs, loop } = this.world;
    if (!broker.loaded.get(segment)?.blocked.size) return;
    for (const program of programs) {
      program.askStatus(({ problems }) => {
        const isNamed = problems.some(({ code, cause }) => code === 'topicStuck' && cause.includes(segment));
        if (isNamed) loop.after(0, () => broker.unload(segment));
      });
    }
    loop.after(10_000, () => this.unloadWhenStuck(broker, segment));
  }

  /** The manual: a move does not replace a terminated segment of its source. Splits those that a status names, and counts them. */
  splitNamedSegments({ problems }: SupervisorStatus): number {
    const named = problems.flatMap(({ code, cause, place }) => {
      const segmentId = /segment (\d+) is active, but terminated and empty/.exec(cause)?.[1];
      return code === 'moveRefused' && segmentId && place.topic ? [[place.topic, Number(segmentId)] as const] : [];
    });
    for (const [topic, segmentId] of named)
      this.world.broker('a').controller.change(topic, { type: 'split', segmentIds: [segmentId] }, () => undefined);
    return named.length;
  }

  /** A command that fails may have closed the reports too. */
  acceptLosses(topic: string): void {
    const { world } = this;
    world.operator.insist(
      'acceptLoss',
      (process) =>
        world.product
          .supervisor(process)
          .acceptLosses(topic)
          .finally(() => this.forgive(topic)),
      () => this.forgive(topic),
    );
  }

  reset(happening: Happening): void {
    const { topic, choice } = happening;
    const { from, to } = chosen(happening, this.world.directions) ?? { from: 'a', to: 'b' };
    const startAt = choice % 3 === 0 ? undefined : uses(this.world.mix, 'resetsToEnd') ? 'latest' : 'earliest';
    this.resetDirection({ topic, from, to }, startAt);
  }

  private resetDirection({ topic, from, to }: Direction, startAt: Reset['startAt']): void {
    const { operator, product, record, loop } = this.world;
    if (!this.take(`reset ${topic}`)) return;
    const reset: Reset = { topic, from, to, startAt, fromMs: loop.nowMs, untilMs: Number.POSITIVE_INFINITY };
    record.resets.push(reset);
    const work = async (process: string) => {
      const supervisor = product.supervisor(process);
      await supervisor.reset(topic, { from, to, startAt, isDryRun: true });
      return supervisor.reset(topic, { from, to, startAt }).catch((error: unknown) => {
        reset.hasFailed = true;
        throw error;
      });
    };
    operator.insist('reset', work, () => {
      reset.untilMs = loop.nowMs;
      this.busy.delete(`reset ${topic}`);
    });
  }

  repair(topic: string): void {
    const { operator, product, record, loop } = this.world;
    record.repairsFromMs = Math.min(record.repairsFromMs, loop.nowMs);
    operator.insist(
      'repair',
      (process) => product.supervisor(process).verify(topic, { repair: true }),
      (results) => results?.some(({ repaired }) => repaired > 0) && record.count('repair:sent'),
    );
  }

  /** Call it when the configuration no longer has the topic. */
  end(topic: string, lost: string | undefined): void {
    const { operator, product, record, directions } = this.world;
    // The manual: the backlog of a lost cluster is given up.
    for (const direction of directions.filter((one) => one.topic === topic && one.to === lost))
      for (const { payload } of missingOf(this.world, direction)) record.accepted.add(`${lost} ${payload}`);
    const work = async (process: string) => {
      const supervisor = product.supervisor(process);
      await supervisor.end(topic, { lost, isDryRun: true });
      return supervisor.end(topic, { lost });
    };
    // A process that cannot store its cursor needs 30 s to stop, and `end` then says to try again.
    const again = () => operator.insist('end', work, () => undefined);
    operator.insist('end', work, (result) => result ?? operator.later(45_000, again));
  }

  /** A direction between two sound clusters must go on, even if another part is broken. */
  private resume(direction: Direction): void {
    const { operator, broken } = this.world;
    operator.insist('resume', this.setting('resume', direction), (isDone) => {
      if (isDone || broken.size === 0 || broken.has(direction.to)) this.busy.delete(`pause ${direction.topic}`);
      else operator.later(15_000, () => this.resume(direction));
    });
  }

  private setting(action: 'pause' | 'resume', direction: Direction) {
    return async (process: string) => {
      const { state, store } = this.recordsOf(direction, process);
      await state[action](store, undefined);
      return {};
    };
  }

  /** No report is demanded any more for the messages that are lost by now. */
  private forgive(topic: string): void {
    const { world } = this;
    for (const direction of world.directions.filter((one) => one.topic === topic)) {
      for (const { payload, isRetained, drops } of missingOf(world, direction)) {
        if (!isRetained || drops.has(`isthmus.${direction.to}`))
          world.record.accepted.add(`${direction.to} ${payload}`);
      }
      for (const { payload } of deletedWithDestination(world, direction))
        world.record.accepted.add(`${direction.to} ${payload}`);
    }
  }

  private recordsOf({ topic, from, to }: Direction, process: string) {
    const { state } = this.world.product.connect(process).get(to) as PulsarConnection;
    return { state, store: storeOf(topic, from, to, this.world.mix.move && topic) };
  }

  private take(command: string): boolean {
    return !this.busy.has(command) && Boolean(this.busy.add(command));
  }
}
