/**
 * Two times that a destination remembers in marks, so that a restart does not move them.
 * The names and the positions of these marks may never change.
 */
import { hashKey } from '../../core/index.js';
import type { Positions, TopicIdentity } from './identity.js';
import type { Settings } from './options.js';

/** A mark has this number minus its time. A position can only rise, so the earliest time wins. */
const END_OF_TIME = 2n ** 53n;

export interface FirstTimes {
  /** The earliest time that `from` has had. Otherwise `new Date()` would skip records of each partition that has no window yet. */
  readonly fromTimeMs: number | undefined;
  /** The destination got no record of this topic id before this time. It is 0 if that time is unknown. */
  readonly beganMs: number;
}

export interface TimeFacts {
  readonly layout: TopicIdentity;
  /** The marks of `timeMarkNames`, read after `hasWindows`. */
  readonly marks: Positions;
  readonly hasWindows: boolean;
  readonly nowMs: number;
}

type TimeSettings = Pick<Settings, 'topic' | 'fromTimeMs' | 'fromOffsets' | 'restartAt'>;

/** The time of `from` outlasts a recreation, but a second region has its own. The name of a topic would make the source too long. */
export function timeMarkNames(topic: string, { clusterId, topicId }: TopicIdentity): [from: string, began: string] {
  return [`kafka:/from/${hashKey(clusterId)}/${hashKey(topic)}`, `kafka:/began/${topicId}`];
}

/** Returns the times, and the marks that must be stored before the first window. */
export function judgeTimes(settings: TimeSettings, facts: TimeFacts): { times: FirstTimes; marks: Positions } {
  const [fromName, beganName] = timeMarkNames(settings.topic, facts.layout);
  const given = settings.fromTimeMs;
  const fromTimeMs = given === undefined ? undefined : Math.min(given, timeIn(facts.marks, fromName) ?? given);
  // Offsets continue the work of another consumer, or of a copy from another cluster.
  const hasEarlierRecords = facts.hasWindows || settings.fromOffsets.size > 0 || settings.restartAt.size > 0;
  const beganMs = timeIn(facts.marks, beganName) ?? (hasEarlierRecords ? 0 : facts.nowMs);

  const marks = new Map([[beganName, END_OF_TIME - BigInt(beganMs)]]);
  if (fromTimeMs !== undefined) marks.set(fromName, END_OF_TIME - BigInt(fromTimeMs));
  return { times: { fromTimeMs, beganMs }, marks };
}

function timeIn(marks: Positions, name: string): number | undefined {
  const position = marks.get(name);
  return position === undefined ? undefined : Number(END_OF_TIME - position);
}
