/** Compares what the status says with what the clusters really have. */
import type { ProblemCode } from '../../../../src/supervisor/core/health/index.js';
import { isCountedInPlaceOfDeleted, KNOWN_FAULT } from './known-fault.js';
import type { HealthWorld } from './world.js';

/** The oldest that the stated time of an idle direction may be. */
const STATED_MS = 7 * 60_000;
/** An idle topic is asked every five minutes, and a backlog becomes a problem after 70 s. */
const ALARM_MS = 7 * 60_000;
/** When one problem has ended, the next one needs its own time to begin. */
const GAP_MS = 100_000;
const LOSSES: readonly ProblemCode[] = ['messagesLost', 'messagesMaybeLost'];

/** Holds at every moment. */
export function checkStatus(world: HealthWorld): void {
  const { nowMs } = world.clock;
  const waiting = world.missing().filter(({ isDropped }) => !isDropped);
  const all = world.processes.map((process) => ({ ...process, ...process.supervisor.status() }));
  for (const { lags, problems, agent } of all) {
    const { name } = agent.process;
    for (const { state, completeBeforeMs = 0, elsewhere } of lags) {
      world.count(`state ${state}`);
      const claimed = waiting.filter(
        ({ atMs, segmentId }) => atMs < completeBeforeMs && !elsewhere.includes(segmentId),
      );
      const late = claimed.find((message) => !isCountedInPlaceOfDeleted(world, message, claimed));
      if (late === undefined && claimed.length > 0) world.counts.set(KNOWN_FAULT, 1);
      const claim = `${name} says that all messages older than ${nowMs - completeBeforeMs} ms are replicated`;
      world.check(late === undefined, 'up to date', `${claim}, but message ${late?.id} is not`);
      world.check(state !== 'upToDate' || nowMs - completeBeforeMs <= STATED_MS, 'up to date', `only ${claim}`);
    }
    for (const { code, cause } of problems) {
      world.count(`problem ${code}`);
      const isFalse = code === 'messagesLost' && !world.written.some(({ isDropped }) => isDropped);
      world.check(!isFalse, 'false loss', `${name} reports: ${cause}`);
    }
  }
  const [oldest] = waiting;
  const sinceMs = Math.max(oldest?.atMs ?? nowMs, ...all.map(({ startedAtMs }) => startedAtMs));
  if (all.some(({ problems }) => problems.some(({ code }) => !LOSSES.includes(code)))) world.alarmAtMs = nowMs;
  const isSilent = nowMs - sinceMs > ALARM_MS && nowMs - world.alarmAtMs > GAP_MS && all.length > 0;
  world.check(
    !isSilent,
    'alarm',
    `message ${oldest?.id} has waited for ${nowMs - sinceMs} ms, and there is no problem`,
  );
}

/** Holds some minutes after the last fault has ended. */
export function checkHealed(world: HealthWorld, isAccepted = false): void {
  const missing = world.missing();
  const all = world.processes.map(({ supervisor }) => supervisor.status());
  const problems = all.flatMap((status) => status.problems);
  const waiting = missing.find(({ isDropped }) => !isDropped);
  world.check(waiting === undefined, 'delivery', `message ${waiting?.id} has not arrived`);
  const lasting = problems.find(({ code }) => isAccepted || !LOSSES.includes(code));
  world.check(lasting === undefined, 'false alarm', `${lasting?.code}: ${lasting?.cause}`);
  const states = all.flatMap(({ lags }) => lags.map(({ state }) => state));
  const isGreen = states.length > 0 && states.every((state) => state === 'upToDate');
  const isLost = missing.some((message) => !message.isAccepted);
  world.check(!isLost || problems.length > 0, 'silent loss', `message ${missing.at(-1)?.id} is lost`);
  world.check(problems.length === 0 || !isGreen, 'up to date', `${problems[0]?.code} stands`);
  world.check(
    isGreen || problems.length > 0,
    'false alarm',
    `everything has arrived, but the states are: ${states.join(', ')}`,
  );
}
