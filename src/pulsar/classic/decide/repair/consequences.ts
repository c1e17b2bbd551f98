/** What can follow from sending a missing message, beside its delivery. A harmful consequence needs a person's confirmation. */

import type { Codecs } from '../../../../modules/entry/index.js';
import { rangeAt } from '../../../../supervisor/core/subscriptions/index.js';
import type { Original } from './missing-entries.js';
import { mayHaveKey } from './missing-messages.js';
import type { RepairFacts, SchemaStanding } from './refusals.js';

export interface Consequence {
  readonly code:
    | 'assumed'
    | 'unproven'
    | 'processed'
    | 'earlyExpiry'
    | 'hiddenExpiry'
    | 'hiddenCompaction'
    | 'earlyQuota'
    | 'newSchema';
  readonly needsConfirmation: boolean;
  /** For an operator. It continues after a number of messages. */
  readonly text: string;
  readonly subscription?: string;
  /** How much earlier a limit of age can apply. */
  readonly earlierByMs?: number;
}

export interface CountedConsequence extends Consequence {
  readonly messages: number;
}

/** What is known about one missing entry. */
export interface Circumstances {
  readonly nowMs: number;
  /** True if the destination stores an older copy, or if the audit has recorded the gap. */
  readonly isProven: boolean;
  /** True if it counts as missing only because an operator has named its period. */
  readonly isAssumed?: boolean;
  /** Undefined without a schema. */
  readonly schema: SchemaStanding | undefined;
  readonly codecs: Codecs;
}

/** A repair may shorten a limit of age by this share without a question. */
export const HARMLESS_SHARE = 0.1;

export function* consequencesOf(
  { entry, position }: Original,
  { isCompacted, ttlMs, quota, acknowledged, consumed }: RepairFacts,
  { nowMs, isProven, isAssumed, schema, codecs }: Circumstances,
): Iterable<Consequence> {
  if (isAssumed) {
    const text =
      'they are only assumed to be missing. Consumers get DUPLICATES of those that the destination had delivered and deleted. If you repeat this command after it has deleted the new copies too, they are sent once more';
    yield { code: 'assumed', needsConfirmation: true, text };
  } else if (!isProven) {
    const text =
      'the destination stores no older copy, so it may have had them and deleted them, or they may be from before the replication began. Consumers could get them a second time';
    yield { code: 'unproven', needsConfirmation: true, text };
  }
  for (const subscription of consumed) {
    if (rangeAt(acknowledged.get(subscription) ?? [], position) === undefined) continue;
    const text = `${subscription} has acknowledged them on the source, and its consumers on the destination would get them again`;
    yield { code: 'processed', needsConfirmation: true, text, subscription };
  }
  if (isCompacted === undefined && mayHaveKey(entry, codecs)) {
    const text =
      'if the destination compacts the topic, an old value can replace a newer one. The role may not read that policy; a layoutToken can';
    yield { code: 'hiddenCompaction', needsConfirmation: true, text };
  }
  // A broker takes its entries for sorted by age. When a copy reaches a limit, all entries before it can count as that old.
  const earlierByMs = Math.max(0, nowMs - entry.metadata.publishTimeMs);
  const early = `up to ${Math.ceil(earlierByMs / 1_000)} s early`;
  const against = (limitMs: number) => ({ earlierByMs, needsConfirmation: earlierByMs > limitMs * HARMLESS_SHARE });
  if (ttlMs === undefined) {
    const text = `if the destination has a time to live, newer messages can expire ${early}. The role may not read it; a layoutToken can`;
    yield { code: 'hiddenExpiry', needsConfirmation: true, text, earlierByMs };
  } else if (ttlMs > 0) {
    const text = `newer messages can expire with them, ${early} of a time to live of ${ttlMs / 1_000} s`;
    yield { code: 'earlyExpiry', text, ...against(ttlMs) };
  }
  if (quota.ageMs > 0) {
    const text = `a backlog with them can reach its quota of ${quota.ageMs / 1_000} s ${early}`;
    yield { code: 'earlyQuota', text, ...against(quota.ageMs) };
  }
  if (schema === 'next' || schema === 'unrelated') {
    const replaces = schema === 'unrelated' ? ', in place of one that the source lacks' : '';
    const text = `their schema becomes the latest on the destination${replaces}. Later schemas are checked against it`;
    yield { code: 'newSchema', needsConfirmation: schema === 'unrelated', text };
  }
}

/** Sums the consequences of many messages by their kind. Of those about age, it keeps the worst. */
export class Consequences {
  private readonly kinds = new Map<string, CountedConsequence>();

  get all(): readonly CountedConsequence[] {
    return [...this.kinds.values()];
  }

  add(one: Consequence, messages: number): void {
    const known = this.like(one);
    const worst = known === undefined || (one.earlierByMs ?? 0) > (known.earlierByMs ?? 0) ? one : known;
    this.kinds.set(kindOf(one), { ...worst, messages: (known?.messages ?? 0) + messages });
  }

  like(one: Consequence): CountedConsequence | undefined {
    return this.kinds.get(kindOf(one));
  }
}

function kindOf({ code, needsConfirmation, subscription }: Consequence): string {
  return `${code} ${needsConfirmation} ${subscription}`;
}
