/** Runs one step on all members of a group, and collects their failures. */

import { IsthmusError, messageOf } from '../../../modules/errors.js';
import { ConcurrencyLimit } from '../../../platform/index.js';
import type { InventoryItem } from '../../core/inventory/index.js';
import type { CutoverRecord, VerifyMarks } from '../../ports/index.js';
import type { ClientCounts, GroupMember, GroupRecord } from '../../ports/private/index.js';
import type { CutoverRun } from './run.js';
import type { CutoverResult } from './types.js';

/** How many topics take a short step at once. */
export const AT_ONCE = 64;

export class GroupFailure extends Error {
  constructor(
    /** By topic. The other topics have only failed with these. */
    readonly causes: ReadonlyMap<string, unknown>,
  ) {
    super([...new Set(Array.from(causes.values(), messageOf))].join('; '));
  }

  /** The error of one topic after a failure of its group. */
  static causeOf(error: unknown, topic: string): unknown {
    if (!(error instanceof GroupFailure)) return error;
    const text = `its group has failed at ${listed([...error.causes.keys()])}`;
    return error.causes.get(topic) ?? new IsthmusError('invalidOperation', text);
  }
}

/** No call is in flight when it rejects. */
export async function onAll<Member extends { readonly topic: string }, Result>(
  members: readonly Member[],
  step: (member: Member) => Promise<Result>,
  atOnce = AT_ONCE,
): Promise<readonly Result[]> {
  const turns = new ConcurrencyLimit(atOnce);
  const causes = new Map<string, unknown>();
  const results = members.map((member) =>
    turns
      .run(() => step(member))
      .catch((error: unknown) => {
        causes.set(member.topic, GroupFailure.causeOf(error, member.topic));
        throw error;
      }),
  );
  await Promise.allSettled(results);
  if (causes.size > 0) throw new GroupFailure(causes);
  return Promise.all(results);
}

/** A member with the records that it had when the command began. */
export interface LoadedMember extends GroupMember {
  readonly before: CutoverRecord | undefined;
  readonly group: GroupRecord | undefined;
  /** The clients that wait at their address. */
  awaited: ClientCounts;
}

export interface MemberRun extends LoadedMember {
  readonly run: CutoverRun;
  /** How far the topics are compared. */
  marks: VerifyMarks;
  subscriptions: CutoverResult['subscriptions'];
  clientPlan: readonly InventoryItem[];
}

export function loadAll(members: readonly GroupMember[]): Promise<readonly LoadedMember[]> {
  return onAll(members, async (one) => {
    const [before, group] = [await one.ports.load(), await one.record?.load()];
    return { ...one, before, group, awaited: group?.awaited ?? new Map() };
  });
}

export async function storeAll(members: readonly LoadedMember[], group: GroupRecord | undefined): Promise<void> {
  await onAll(members, async ({ record, awaited }) =>
    record?.store(group && isUnfinished(group) && awaited.size > 0 ? { ...group, awaited } : group),
  );
}

export function isCutOver(record: CutoverRecord | undefined): boolean {
  return record !== undefined && record.stage !== 'fencing';
}

/** True if a command may have changed some members of the group, and not the others. */
export function isUnfinished(group: GroupRecord | undefined): boolean {
  return group !== undefined && group.phase !== 'preparing' && group.phase !== 'done';
}

/** Names each once, and counts those after the first `most`. */
export function listed(given: readonly string[], most = 5): string {
  const names = [...new Set(given)];
  return names.slice(0, most).join(', ') + (names.length > most ? ` and ${names.length - most} more` : '');
}

/** Runs a command on a single move, and rejects with its own error. */
export async function alone<Result>(
  ports: GroupMember['ports'],
  command: (members: readonly GroupMember[]) => Promise<readonly Result[]>,
): Promise<Result> {
  const [result] = await command([{ topic: '', ports }]).catch((error: unknown) => {
    throw GroupFailure.causeOf(error, '');
  });
  return result as Result;
}
