/**
 * Runs `cutOver` and `undoCutover` on a simulated move, whose replicator keeps running. An operator gives some commands that may
 * fail, and a last one without faults. The invariants:
 *
 * - Only processed messages are acknowledged on the destination (checked at each acknowledgement, in stage.ts).
 * - After a cut-over, the destination has every message of the source, and delivers none that was processed on the source.
 * - A cut-over that fails lifts its fence, or says that it could not. Without faults, it succeeds.
 * - A dry run changes nothing.
 * - An undo is refused if and only if the source is terminated, or the destination has new messages and the undo is not forced.
 */
import { messageOf } from '../../core/errors.js';
import type { CutoverPorts } from '../../ports/index.js';
import { cutOver, undoCutover } from '../../runtime/index.js';
import { BrokenInvariant } from '../broken-invariant.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';
import { Command, type PlannedFault } from './command.js';
import { cutoverPorts } from './ports.js';
import { Stage } from './stage.js';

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
  const stage = new Stage(world);
  for (let i = 0; i < COMMANDS; i++) {
    await interlude(stage);
    const fault = stage.chance(0.6) ? planFault(stage) : undefined;
    const isUndo = stage.chance(stage.fence.record === undefined ? 0.05 : 0.5);
    await (isUndo ? undo : cut)(stage, fault);
  }
  await interlude(stage);
  stage.isRough = false;
  world.calm();
  stage.fence.mend();
  const { outcome, message } = await cut(stage, undefined);
  if (outcome !== 'succeeded') throw new BrokenInvariant(`cutover: it fails without any fault: ${message}`);
}

/** Lets the applications run between two commands: on the destination after a cut-over, otherwise on the source. */
async function interlude(stage: Stage): Promise<void> {
  const { fence, applications, world } = stage;
  const isDone = fence.record !== undefined && fence.record.stage !== 'fencing';
  for (const application of applications) {
    application.connectedTo = undefined;
    if (!isDone) application.connect('source');
  }
  if (isDone) stage.useDestination();
  if (stage.chance(0.3)) fence.giveWay(BUSY_MS);
  for (let steps = 1 + stage.pick(8); steps > 0; steps--) {
    stage.step();
    await world.timeline.advance(BUSY_MS);
  }
}

function planFault(stage: Stage): PlannedFault {
  const type = stage.oneOf(['failure', 'failure', 'outage', 'interrupt', 'kill', 'kill'] as const);
  const from = stage.oneOf(['load', 'lock', 'acknowledge', 'enter', 'enter', 'whyUnfenced']);
  return { type, from, calls: stage.pick(stage.oneOf([2, 10, 60])) };
}

async function cut(stage: Stage, fault: PlannedFault | undefined): Promise<Ending> {
  const { world, fence, applications, isRough } = stage;
  const before = fence.record?.stage;
  const isDryRun = isRough && stage.chance(0.15);
  const terminates = stage.chance(0.2);
  // The cut-over objects to messages that consumers have processed only on the destination.
  const isAhead = before !== 'done' && applications.some((one) => one.isAheadOnDestination);
  const isForced = isAhead && (!isRough || stage.chance(0.5));
  const onStep = (text: string) => {
    world.trace(() => text);
    if (!text.startsWith('stop the consumers')) return;
    for (const application of applications) application.connectedTo = undefined;
  };
  const ending = await run(stage, fault, isDryRun, async (ports, { clock, signal }) => {
    await cutOver(ports, { clock, signal, codecs: world.codecs, isDryRun, isForced, terminates, onStep });
    if (!isDryRun)
      checkDone(stage, terminates || before === 'terminated', before === undefined || before === 'fencing');
  });
  world.count(`${isDryRun ? 'dry run' : `cut-over from ${before ?? 'the start'}`} ${ending.outcome}`);
  if (ending.outcome === 'failed' && !isDryRun) checkFailed(stage, ending);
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

function checkFailed({ world, fence }: Stage, { command, message }: Ending): void {
  const { failed, changes } = command;
  const stage = fence.record?.stage;
  if (message.includes('The producers can continue')) {
    world.count('fenceLifted');
    if (stage !== undefined) throw new BrokenInvariant(`cutover: the stage is ${stage} after: ${message}`);
  }
  if (stage !== 'fencing') return;
  // The fence may stay if the record is out of reach. A command that cannot even load it knows nothing about an earlier fence.
  const isOutOfReach = failed.includes('load') || failed.includes('enter');
  const isTold = message.includes('The producers may be stopped') || (failed[0] === 'load' && changes.length === 0);
  if (!isOutOfReach || !isTold) throw new BrokenInvariant(`cutover: the fence stays after: ${message}`);
  world.count('fenceOutOfReach');
}

async function undo(stage: Stage, fault: PlannedFault | undefined): Promise<void> {
  const { world, fence } = stage;
  const before = fence.record?.stage;
  const [isDryRun, isForced] = [stage.chance(0.15), stage.chance(0.3)];
  const mustRefuse = before === 'terminated' || (before === 'done' && stage.isDestinationWritten && !isForced);
  const { command, outcome, message } = await run(stage, fault, isDryRun, (ports, { clock, signal }) =>
    undoCutover(ports, { clock, signal, isDryRun, isForced }),
  );
  world.count(`undo from ${before ?? 'the start'} ${outcome}`);
  if (mustRefuse && (outcome === 'succeeded' || fence.record?.stage !== before))
    throw new BrokenInvariant(`cutover: an undo is not refused in the stage ${before}`);
  if (outcome === 'failed' && !mustRefuse && command.failed.length === 0 && !command.signal.aborted)
    throw new BrokenInvariant(`cutover: an undo is refused without a reason: ${message}`);
  if (outcome === 'succeeded' && !isDryRun && fence.record !== undefined)
    throw new BrokenInvariant('cutover: the fence stays after an undo');
}

/** Runs the world until a command has ended. */
async function run(
  stage: Stage,
  fault: PlannedFault | undefined,
  isDryRun: boolean,
  task: (ports: CutoverPorts, command: Command) => Promise<unknown>,
): Promise<Ending> {
  const { world, applications } = stage;
  const { clock, timeline } = world;
  const command = new Command(world, fault, (name) => stage.beforeCall(name));
  let ending: Ending | undefined;
  void task(cutoverPorts(stage, command), command).then(
    () => (ending = { command, outcome: 'succeeded', message: '' }),
    (error: unknown) => (ending = { command, outcome: 'failed', message: messageOf(error) }),
  );
  const untilMs = clock.nowMs + LIMIT_MS;
  for (let steps = 0; ending === undefined && command.isAlive; steps++) {
    stage.step();
    await timeline.advance(steps < BUSY_STEPS ? BUSY_MS : QUIET_MS);
    if (steps % 10 === 9 || steps >= BUSY_STEPS) for (const link of world.links) link.operate();
    if (clock.nowMs > untilMs) throw new BrokenInvariant('cutover: a command does not end');
  }
  // The last calls of a killed process may still arrive.
  await timeline.advance(BUSY_MS);
  const result = ending ?? { command, outcome: 'killed', message: '' };
  world.trace(() => `${command.name} has ${result.outcome} ${result.message}`);
  if (isDryRun && command.changes.length > 0)
    throw new BrokenInvariant(`cutover: a dry run calls ${command.changes[0]}`);
  if (applications.some((one) => one.isLocked('source') || one.isLocked('destination')))
    throw new BrokenInvariant('cutover: a subscription stays locked after the command');
  return result;
}
