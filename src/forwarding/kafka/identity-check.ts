/** Compares each id of the topic with the destination, before any of its partitions is copied. */
import { type FirstTimes, judgeTimes, timeMarkNames } from './decide/first-times.js';
import {
  type IdentityFacts,
  idMarkOf,
  judgeIdentity,
  type Origin,
  type Positions,
  pointerNames,
  type TopicIdentity,
} from './decide/identity.js';
import type { TopicLayout } from './decide/layout.js';
import type { Settings } from './decide/options.js';
import { formerTopicIds, keysBegunAtOffset, type StoredSource, unreadText } from './decide/orphans.js';
import { currentSourceOf } from './decide/positions.js';
import { reportOf } from './decide/reports.js';
import type { Reporter } from './reporter.js';
import type { KafkaReport } from './types.js';
import type { Windows } from './windows.js';

export class IdentityCheck {
  #stored: readonly StoredSource[] = [];
  #passed: (TopicIdentity & { readonly marks: Positions; readonly times: FirstTimes }) | undefined;
  #refused: (TopicIdentity & { readonly stop: KafkaReport }) | undefined;

  constructor(
    private readonly settings: Settings,
    private readonly isAbsent: (topicId: string) => Promise<boolean>,
    private readonly reporter: Reporter,
  ) {}

  /** The times of the id that has passed last. */
  get times(): FirstTimes {
    return this.#passed?.times ?? { fromTimeMs: this.settings.fromTimeMs, beganMs: 0 };
  }

  takeStored(stored: readonly StoredSource[]): void {
    this.#stored = stored;
  }

  /** Drops the verdicts that were reached without the destination. */
  reset(): void {
    this.#passed = undefined;
    this.#refused = undefined;
  }

  hasPassed(identity: TopicIdentity): boolean {
    return isSame(identity, this.#passed);
  }

  stopOf(identity: TopicIdentity): KafkaReport | undefined {
    return isSame(identity, this.#refused) ? this.#refused?.stop : undefined;
  }

  async check(layout: TopicLayout, windows: Windows): Promise<void> {
    if (this.hasPassed(layout) || this.stopOf(layout) !== undefined) return;
    const facts = await this.#factsOf(layout, windows);
    const verdict = judgeIdentity(this.settings, facts);
    if (verdict.type === 'stop') {
      this.#refused = { ...layout, stop: reportOf(this.settings.topic, verdict.problem, { code: verdict.code }) };
      return this.reporter.pass(this.#refused.stop);
    }
    const stored = await windows.read(timeMarkNames(this.settings.topic, layout));
    const { times, marks: timeMarks } = judgeTimes(this.settings, { ...facts, marks: stored, nowMs: Date.now() });
    const marks = new Map([...timeMarks, ...verdict.marks]);
    // The report comes first, because the marks make the id a known one.
    const loss = this.#lossOf(facts, verdict.origin);
    if (loss !== undefined) this.reporter.report(loss, { code: 'recreated' });
    await storeInOrder(marks, windows);
    this.#passed = { ...layout, marks, times };
  }

  /** A restore can remove the marks, and a store may delete windows that get no offers. */
  async renew(windows: Windows): Promise<void> {
    if (this.#passed !== undefined) await storeInOrder(this.#passed.marks, windows);
  }

  async #factsOf(layout: TopicLayout, windows: Windows): Promise<IdentityFacts> {
    const { topic, restartAt } = this.settings;
    const { clusterId, topicId } = layout;
    const absentIds: string[] = [];
    // Several topics can share a destination.
    for (const id of formerTopicIds(this.#stored, topicId)) if (await this.isAbsent(id)) absentIds.push(id);
    const sources = layout.leaders.map((_, partition) => currentSourceOf({ topicId, partition }, restartAt));
    const hasWindows = (await windows.read(sources)).size > 0;
    const idNames = [topicId, ...absentIds].map((id) => idMarkOf({ clusterId, topicId: id }));
    // Another process may be storing the marks, so they are read in the opposite order.
    const pointers = await windows.read(pointerNames(topic, absentIds.length > 0 ? this.#stored : []));
    const idMarks = await windows.read(idNames);
    const begunAtOffset = keysBegunAtOffset(this.#stored, topicId);
    const { keepsMarks } = windows;
    return { layout, pointers, idMarks, keepsMarks, hasWindows, begunAtOffset, absentIds, previous: this.#passed };
  }

  #lossOf({ layout, previous, absentIds, idMarks }: IdentityFacts, origin: Origin): string | undefined {
    const { clusterId, topicId } = layout;
    if (previous?.clusterId === clusterId)
      return `it was recreated with the id ${topicId}. Unread records of ${previous.topicId} are lost`;
    if (origin === 'takenAsNew')
      return (
        `its id ${topicId} is copied as a new topic, and the destination has records of a topic that this cluster lacks. ` +
        'If the new topic replaces the other topic, unread records are lost. If it is a mirror, records are stored twice' +
        (this.settings.fromOffsets.size > 0 ? '. The offsets of `from` apply to the new topic' : '')
      );
    if (origin !== 'recreated') return undefined;
    const deletedIds = absentIds.filter((id) => idMarks.has(idMarkOf({ clusterId, topicId: id })));
    return [
      `its id ${topicId} is new to the destination, which has records of a deleted topic`,
      ...deletedIds.map((id) => unreadText(this.#stored, id)),
    ].join('. ');
  }
}

/** A destination with several connections can store only a part of one call. */
async function storeInOrder(marks: Positions, windows: Windows): Promise<void> {
  for (const mark of marks) await windows.raise(new Map([mark]));
}

function isSame(one: TopicIdentity, other: TopicIdentity | undefined): boolean {
  return one.topicId === other?.topicId && one.clusterId === other.clusterId;
}
