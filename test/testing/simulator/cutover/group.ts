/** The moves that are cut over together. Each has a world of its own, and all share one clock and one address of their clients. */

import type { CutoverRecord } from '../../../../src/supervisor/ports/index.js';
import type {
  ClusterEnd,
  GroupMember,
  GroupRecord,
  SwitchAddress,
} from '../../../../src/supervisor/ports/private/index.js';
import { MoveWorld } from '../moves/world.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';
import type { Command } from './command.js';
import { cutoverPorts } from './ports.js';
import { Stage } from './stage.js';

export class Group {
  readonly first: Stage;
  readonly stages: readonly Stage[];
  readonly records = new Map<Stage, GroupRecord | undefined>();
  /** Undefined if the operator stops and starts the clients. */
  address: Parameters<SwitchAddress>[0] | undefined;

  constructor(readonly world: ReplicationWorld) {
    const { schedule, settings, timeline } = world;
    this.first = new Stage(world);
    const others = Array.from(
      { length: this.first.oneOf([0, 0, 0, 1, 1, 2]) },
      () => new Stage(new MoveWorld({ ...schedule, seed: this.first.pick(2 ** 30) }, settings, timeline)),
    );
    this.stages = [this.first, ...others];
    this.address = this.first.chance(0.3) ? 'source' : undefined;
  }

  get hasLocks(): boolean {
    return this.stages.some(({ applications }) =>
      applications.some((one) => one.isLocked('source') || one.isLocked('destination')),
    );
  }

  members(command: Command, isUndo: boolean): readonly GroupMember[] {
    return this.stages.map((stage, i) => ({
      topic: `topic ${i}`,
      ports: {
        ...cutoverPorts(stage, command),
        enter: (record) =>
          command.change('enter', () => {
            if (!isUndo) this.checkInStep(stage, record);
            stage.enter(record);
          }),
      },
      record: {
        load: () => command.ask('load', () => this.records.get(stage)),
        store: (record) => command.change(record?.phase ?? 'forget', () => void this.records.set(stage, record)),
      },
      clients: {
        plan: () => command.ask('plan', () => []),
        connectedTo: (end) => command.ask('clients', () => (end === 'source' && !stage.isCutOff ? ['a client'] : [])),
        count: (end) => command.ask('count', () => new Map(this.reached(stage) === end ? [['a producer', 1]] : [])),
        disconnect: () =>
          command.change('disconnect', () => {
            stage.isCutOff = this.address === 'closed';
            if (stage.isCutOff) stage.stopConsumers();
          }),
      },
    }));
  }

  switchAddress(command: Command): SwitchAddress | undefined {
    return this.address && ((to) => command.change('address', () => this.leadTo(to, command)));
  }

  private reached({ isCutOff }: Stage): ClusterEnd | undefined {
    if (!isCutOff) return 'source';
    return this.address === 'destination' ? this.address : undefined;
  }

  private leadTo(to: Parameters<SwitchAddress>[0], command: Command): void {
    const { world, stages, first } = this;
    const allWait = stages.every((one) => one.isCutOff && this.records.get(one)?.awaited !== undefined);
    if (this.address === 'closed' && to !== 'closed' && allWait && first.isRough && first.chance(0.2)) {
      world.count('address ignores the switch');
      command.failed.push('address');
      return;
    }
    this.address = to;
    world.count(`address ${to}`);
    if (to === 'closed') return;
    if (this.hasLocks) world.broken(`group: clients reach the ${to} while a subscription is locked`);
    // A fence that cannot be lifted must not keep the clients of the other topics out.
    const isLifted = (one: Stage) => one.fence.record === undefined || (!one.isDone && command.failed.length > 0);
    if (!stages.every((one) => (to === 'source' ? isLifted(one) : one.isDone)))
      world.broken(`group: clients reach the ${to} before all its topics are ready`);
    for (const stage of stages) stage.isCutOff = to === 'destination';
  }

  /** Checks that no topic of a cut-over is a step ahead of the others. */
  private checkInStep(stage: Stage, record: CutoverRecord | undefined): void {
    const { world, stages } = this;
    const others = stages.filter((one) => one !== stage);
    const expect = (holds: (other: Stage) => boolean, what: string) => {
      if (!others.every(holds)) world.broken(`group: ${what}`);
    };
    if (record === undefined) expect((one) => !one.isDone, 'a fence is lifted although another topic is cut over');
    else if (record.stage === 'terminated') expect((one) => one.isDone, 'a source is terminated before all are done');
    else if (record.stage === 'fencing')
      expect(
        (one) => one.applications.every(({ connectedTo }) => connectedTo !== 'source'),
        'a topic is fenced while consumers use another one',
      );
    else if (!stage.isDone) expect((one) => one.fence.record !== undefined, 'a topic is done before all are fenced');
  }
}
