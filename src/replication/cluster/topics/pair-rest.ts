/** Gives a pair without a loop its alarm, and the results of looks and checks. */
import type { MessageHashes } from '../../send-queue/index.js';
import { withCheck } from '../../send-queue/internal.js';
import { assert } from '../assert.js';
import type { News } from './look.js';
import type { Pair } from './pair.js';

export function takeAlarm<Data, Message extends MessageHashes>(pair: Pair<Data, Message>): void {
  const { context, checker, turns } = pair.sender;
  const { nowMs } = context.clock;
  const { loop, check, look } = pair.dueTimes;
  assert(pair.reliesOnRecords, 'only a pair that relies on its records has an alarm');
  if (loop <= nowMs) return pair.stir();
  if (check <= nowMs) checker.checkSoon(pair);
  if (look <= nowMs) context.polls().pollInstead(pair.topic.id.name);
  turns.setAlarm(pair, Math.min(...[loop, check, look].filter((atMs) => atMs > nowMs)));
}

/** Takes the result of a look that has begun at the elapsed time `atMs`. */
export function takeNews<Data, Message extends MessageHashes>(
  pair: Pair<Data, Message>,
  news: News,
  atMs: number,
): void {
  if (news.type === 'writes') for (const segmentId of news.segmentIds) pair.wake(segmentId);
  if (news.type === 'unusual') pair.stir();
  const isCurrent = news.type === 'quiet' && pair.isParked && pair.records === news.before;
  if (isCurrent && news.records !== news.before) pair.takeRecords(news.records);
  if (pair.lag !== undefined) return;
  // A look does not read the segments that wait.
  const hasReadAll = pair.records.every(({ state }) => state === 'copying' || state === 'drained');
  if (news.type === 'quiet' && hasReadAll) {
    if (news.hasEnded) pair.takeSeen(atMs);
  } else if (!pair.isRunning) pair.takeWrite();
}

/** Takes a check of the present epoch that has found all copies. `startMs` is a time of the ticks. */
export function takeCheck<Data, Message extends MessageHashes>(pair: Pair<Data, Message>, startMs: number): void {
  const time = { nowMs: startMs, lagMs: pair.sender.context.settings.maxReplicaLagMs };
  if (pair.dueTimes.check <= startMs) pair.takeRecords(pair.records.map((record) => withCheck(record, time)));
  else pair.setAlarm();
}
