/**
 * Cuts a group of simulated moves over, and undoes that, while their replicators run. An operator gives some commands that may
 * fail, and a last one without faults. The invariants:
 *
 * - Only processed messages are acknowledged on the destination (checked at each acknowledgement, in stage.ts).
 * - After a cut-over, the destination has every message of the source, and delivers none that was processed on the source.
 * - A cut-over that fails lifts its fence, or says that it could not. Without faults, it succeeds.
 * - No topic is a step ahead of the others, and running clients reach only a cluster that is ready (checked in group.ts).
 * - A command succeeds only if the address leads to its end, although a switch can report success and do nothing.
 * - A dry run changes nothing.
 * - An undo is refused if and only if the source is terminated, or the destination has new messages and the undo is not forced.
 */
import { messageOf } from '../../../../src/modules/errors.js';
import type { CutoverStage } from '../../../../src/supervisor/ports/index.js';
import { cutOverGroup, undoGroup } from '../../../../src/supervisor/runtime/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';
import { Command, type PlannedFault } from './command.js';
import { Group } from './group.js';
import type { Stage } from './stage.js';

export { HARMLESS } from './stage.js';

const COMMANDS = 4;
/** The applications are busy for the first steps of a command, and slow while it waits for long. Times are in milliseconds. */
const [BUSY_STEPS, BUSY_MS, QUIET_MS] = [60, 25, 1_000];
const LIMIT_MS = 600_000;

interface Ending {
  readonly command: Command;
  readonly outcome: 'succeeded' | 'failed' | 'killed';
  readonly message: string;
}

/** Rejects with `BrokenInvariant`. */
export async function simulateCutover(world: ReplicationWorld): Promise<void> {
  const group = new Group(world);
  const { first, stages } = group;
  for (let i = 0; i < COMMANDS; i++) {
    await interlude(group);
    const isUndo = first.chance(first.fence.record === undefined ? 0.05 : 0.5);
    await (isUndo ? undo : cut)(group, first.chance(0.6) ? planFault(group, isUndo) : undefined);
  }
  await interlude(group);
  for (const stage of stages) {
    stage.isRough = false;
    stage.world.calm();
    stage.fence.mend();
  }
  const { outcome, message } = await cut(group, undefined);
  if (outcome !== 'succeeded') throw new BrokenInvariant(`cutover: it fails without any fault: ${message}`);
}

/** Lets the applications run between two commands: on the destination after a cut-over, otherwise on the source. */
async function interlude({ first, stages, world, address }: Group): Promise<void> {
  for (const stage of stages) {
    stage.stopConsumers();
    if (!stage.isDone && !stage.isCutOff) for (const application of stage.applications) application.connect('source');
    if (stage.isDone && address !== 'closed') stage.useDestination();
    if (stage.chance(0.3)) stage.fence.giveWay(BUSY_MS);
  }
  for (let steps = 1 + first.pick(8); steps > 0; steps--) {
    for (const stage of stages) stage.step();
    await world.timeline.advance(BUSY_MS);
  }
}

/** The call that stores a phase has the name of that phase. */
function planFault({ first, stages }: Group, isUndo: boolean): PlannedFault {
  // The undo of a group is rare, and has few calls.
  if (isUndo && stages.length > 1 && first.chance(0.6))
    return { type: 'kill', from: 'undoing', calls: stages.length + 1 };
  const type = first.oneOf(['failure', 'failure', 'outage', 'interrupt', 'kill', 'kill'] as const);
  if (first.chance(stages.length > 1 ? 0.7 : 0.2)) {
    const from = isUndo ? 'undoing' : first.oneOf(['preparing', 'stopping', 'committing', 'committing']);
    return { type: first.chance(0.4) ? 'kill' : type, from, calls: stages.length + first.pick(stages.length + 1) };
  }
  const from = first.oneOf(['load', 'lock', 'acknowledge', 'enter', 'enter', 'whyUnfenced']);
  return { type, from, calls: first.pick(first.oneOf([2, 10, 60])) };
}

function stagesOf({ stages }: Group): readonly (CutoverStage | undefined)[] {
  return stages.map(({ fence }) => fence.record?.stage);
}

async function cut(group: Group, fault: PlannedFault | undefined): Promise<Ending> {
  const { world, first, stages } = group;
  const before = stagesOf(group);
  const pending = stages.filter(({ isDone }) => !isDone);
  const isDryRun = first.isRough && first.chance(0.15);
  const terminates = first.chance(0.2);
  // The cut-over objects to messages that consumers have processed only on the destination.
  const isAhead = pending.some(({ applications }) => applications.some((one) => one.isAheadOnDestination));
  const isForced = isAhead && (!first.isRough || first.chance(0.5));
  const onStep = (text: string) => {
    world.trace(() => text);
    if (text.startsWith('stop the consumers')) for (const stage of stages) stage.stopConsumers();
  };
  const ending = await run(group, fault, isDryRun, async (command) => {
    const { clock, signal } = command;
    await cutOverGroup(group.members(command, false), {
      ...{ name: 'all', clock, signal, codecs: world.codecs, isDryRun, isForced, terminates, onStep },
      sliceEntries: 5 + Math.floor(world.random() ** 2 * 200),
      switchAddress: group.switchAddress(command),
    });
    if (isDryRun) return;
    for (const [i, stage] of stages.entries()) {
      checkDone(stage, terminates || before[i] === 'terminated', pending.includes(stage));
      if (group.records.get(stage)?.phase !== 'done') world.broken('group: the phase is not done after a cut-over');
    }
    if (group.address !== undefined && group.address !== 'destination')
      world.broken(`group: the address is ${group.address} after a cut-over`);
  });
  world.count(`${isDryRun ? 'dry run' : `cut-over from ${before[0] ?? 'the start'}`} ${ending.outcome}`);
  if (ending.outcome === 'failed' && !isDryRun) checkFailed(group, ending);
  return ending;
}

/** Checks the moment in which a cut-over returns. */
function checkDone({ world, fence, applications, source }: Stage, isTerminated: boolean, hasMoved: boolean): void {
  const expected = isTerminated ? 'terminated' : 'done';
  if (fence.record?.stage !== expected) world.broken(`cutover: the stage is ${fence.record?.stage}, not ${expected}`);
  fence.store();
  for (const segmentId of source.logs.keys()) {
    for (const entry of world.truth.inSegment(source.cluster, segmentId)) {
      // No consumer gets a chunked message whose producer was stopped in the middle.
      if (entry.messages.some(({ place }) => place < 0)) continue;
      const owed = world.truth.owes(entry, world.topicAt(1).cluster);
      if (owed !== undefined) world.broken(`loss: the cut-over is done, and ${owed}`);
    }
  }
  for (const application of hasMoved ? applications : []) {
    if (application.destination === undefined) world.broken(`consumers: ${application.name} was not moved`);
    const repeated = application.repeated();
    if (repeated !== undefined) world.broken(`consumers: ${application.name} gets message ${repeated} again`);
  }
}

function checkFailed(group: Group, { command, message }: Ending): void {
  const { world, address } = group;
  const { failed, changes } = command;
  const stages = stagesOf(group);
  if (message.includes('The producers can continue')) {
    world.count('fenceLifted');
    if (stages.some(Boolean)) throw new BrokenInvariant(`cutover: the stages are ${stages} after: ${message}`);
  }
  // A command that cannot even load the records knows nothing about an earlier one.
  const knowsNothing = failed[0] === 'load' && changes.length === 0;
  if (address === 'closed' && !/, so repeat|let their address lead there/.test(message) && !knowsNothing)
    throw new BrokenInvariant(`group: the address stays closed after: ${message}`);
  if (!stages.includes('fencing')) return;
  // A fence may stay if its record is out of reach, or if another topic is cut over.
  const mayStay = failed.includes('load') || failed.includes('enter') || stages.includes('done');
  const isTold = message.includes('The producers may be stopped') || knowsNothing;
  if (!mayStay || !isTold) throw new BrokenInvariant(`cutover: the fence stays after: ${message}`);
  world.count('fenceOutOfReach');
}

async function undo(group: Group, fault: PlannedFault | undefined): Promise<void> {
  const { world, first, stages } = group;
  const before = stagesOf(group);
  const [isDryRun, isForced] = [first.chance(0.15), first.chance(stages.length > 1 ? 0.8 : 0.3)];
  const mustRefuse = stages.some(
    (one) => one.fence.isTerminated || (one.isDone && one.isDestinationWritten && !isForced),
  );
  const { command, outcome, message } = await run(group, fault, isDryRun, (own) =>
    undoGroup(group.members(own, true), {
      ...{ clock: own.clock, signal: own.signal, isDryRun, isForced },
      switchAddress: group.switchAddress(own),
    }),
  );
  world.count(`undo from ${before[0] ?? 'the start'} ${outcome}`);
  if (mustRefuse && (outcome === 'succeeded' || command.changes.length > 0))
    throw new BrokenInvariant(`cutover: an undo is not refused in the stages ${before}`);
  if (outcome === 'failed' && !mustRefuse && command.failed.length === 0 && !command.signal.aborted)
    throw new BrokenInvariant(`cutover: an undo is refused without a reason: ${message}`);
  if (outcome !== 'succeeded' || isDryRun) return;
  if (stagesOf(group).some(Boolean)) throw new BrokenInvariant('cutover: the fence stays after an undo');
  if ((group.address ?? 'source') !== 'source')
    throw new BrokenInvariant(`group: the address is ${group.address} after an undo`);
}

/** Runs the world until a command has ended. */
async function run(
  group: Group,
  fault: PlannedFault | undefined,
  isDryRun: boolean,
  task: (command: Command) => Promise<unknown>,
): Promise<Ending> {
  const { world, stages } = group;
  const { clock, timeline } = world;
  const command = new Command(world, fault);
  let ending: Ending | undefined;
  void task(command).then(
    () => (ending = { command, outcome: 'succeeded', message: '' }),
    (error: unknown) => (ending = { command, outcome: 'failed', message: messageOf(error) }),
  );
  const untilMs = clock.nowMs + LIMIT_MS;
  for (let steps = 0; ending === undefined && command.isAlive; steps++) {
    for (const stage of stages) stage.step();
    await timeline.advance(steps < BUSY_STEPS ? BUSY_MS : QUIET_MS);
    if (steps % 10 === 9 || steps >= BUSY_STEPS)
      for (const link of stages.flatMap((one) => one.world.links)) link.operate();
    if (clock.nowMs > untilMs) throw new BrokenInvariant('cutover: a command does not end');
  }
  // The last calls of a killed process may still arrive.
  await timeline.advance(BUSY_MS);
  const result = ending ?? { command, outcome: 'killed', message: '' };
  world.trace(() => `${command.name} has ${result.outcome} ${result.message}`);
  if (ending === undefined && stages.length > 1)
    world.count(`group killed while ${group.records.get(group.first)?.phase ?? 'loading'}`);
  if (new Set(stages.map(({ isDone }) => isDone)).size > 1) world.count('groupPartlyDone');
  if (isDryRun && command.changes.length > 0)
    throw new BrokenInvariant(`cutover: a dry run calls ${command.changes[0]}`);
  if (group.hasLocks) throw new BrokenInvariant('cutover: a subscription stays locked after the command');
  return result;
}
