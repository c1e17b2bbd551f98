/** Verifies a classic topic in each direction in which Pulsar replicates it, or should. */

import { messageOf } from '../../../modules/errors.js';
import { type Coverage, coverageOf, type ExpectedDirection } from '../../../supervisor/core/comparison/index.js';
import type { VerifyResult } from '../../../supervisor/runtime/audit/index.js';
import { PATIENCE_MS, STALL_MS, type Verification, withRate } from '../../../supervisor/runtime/operations/index.js';
import type { ReplicatedTopics } from '../ports/index.js';
import { expectedOf, type FoundClassic } from '../topics/index.js';
import {
  type ClassicDirection,
  type ClassicOptions,
  type ClassicResult,
  classicPorts,
  noMessageText,
  verifyClassic,
} from './comparison.js';
import { ReplicatorProgress } from './replicator-progress.js';
import { sampleOrigins } from './sample-origins.js';
import { type KeyCounts, verifyCompacted } from './verify-compacted.js';

type Pair = Pick<ClassicDirection, 'from' | 'to'>;

/** A little less than `STALL_MS`, because the wait of a comparison reads the clock later than the cursors. */
const STILL_MS = 0.8 * STALL_MS;

export interface DirectionVerdict extends Pair {
  readonly coverage: Coverage;
  /** Absent if the clusters were not compared. */
  readonly result?: Omit<ClassicResult, 'doubtCode'> & {
    readonly compactedKeys?: KeyCounts;
    readonly noReplicator?: string;
  };
}

export interface ClassicVerification {
  readonly topic: string;
  readonly clusters: ReadonlyMap<string, ReplicatedTopics>;
  readonly found: FoundClassic;
  /** True if a source that has deleted all its messages is in doubt. Otherwise it counts as empty. */
  readonly needsMessages: boolean;
  /** The setting `active` of the topic. */
  readonly active?: string | undefined;
  /** For the reads beside the comparisons. */
  readonly reading: Verification;
  isNamed(pair: Pair): boolean;
  compare(direction: ClassicDirection, senders: readonly string[], hasReplicator: boolean): Promise<ClassicResult>;
}

/** Leaves out a direction that does not apply, unless its source has messages that no replicator carries. Never rejects. */
export async function* verifyClassicTopic(given: ClassicVerification): AsyncIterable<DirectionVerdict> {
  const options = { ...given, reading: withRate(given.reading) };
  const { clusters, found, isNamed, reading } = options;
  const origins = new Map<string, readonly string[]>();
  const failures = new Map(found.failures);
  const signsOf = (name: string) => ({
    policy: found.policies.get(name),
    origins: origins.get(name),
    isActive: name === options.active,
  });
  const names = [...clusters.keys()].sort((a, b) => a.localeCompare(b));
  const expected = () => expectedOf(names, { ...found, failures }, signsOf).filter(isNamed);
  const replicated = expected().filter(({ type }) => type === 'replicated');
  for (const direction of replicated) {
    const verdict = await verifyDirection(direction, options);
    if (verdict.result?.result === 'equal' && reading.sinceMs === undefined)
      origins.set(direction.from, originsIn(verdict.result, direction));
    yield verdict;
  }
  const unclear = expected().filter(
    ({ type, from, to }) => type === 'notApplicable' && found.facts.has(from) && found.facts.has(to),
  );
  for (const [name, cluster] of clusters) {
    if (origins.has(name) || !unclear.some(({ from, to }) => name === from || name === to)) continue;
    await sampleOrigins(name, cluster, options.topic, reading).then(
      (sampled) => origins.set(name, sampled),
      (error: unknown) => failures.set(name, messageOf(error)),
    );
  }
  for (const direction of expected()) {
    const { from, to, type } = direction;
    if (replicated.some((one) => one.from === from && one.to === to)) continue;
    if (type === 'stopped') yield await verifyDirection(direction, options);
    else if (type === 'notChecked') yield { from, to, coverage: { type, reason: direction.reason } };
    else if (type === 'notApplicable' && found.facts.has(to) && origins.get(from)?.includes(from)) {
      // A role that may only consume cannot tell a one-way setup from a replicator that has never started.
      const doubt = found.policies.has(from) ? '' : ', but policies were not checked';
      const reason = `${from} has messages of its own, and no replicator to ${to}${doubt}`;
      yield { from, to, coverage: { type, reason } };
    }
  }
}

/**
 * Compares a direction that the brokers replicate themselves. A message that their time to live has dropped counts as missing,
 * because a role that only consumes cannot read that policy.
 */
export async function verifyReplicated(
  direction: ClassicDirection,
  senders: readonly string[],
  { doubts, ...verification }: Verification & Pick<ClassicOptions, 'doubts'>,
): Promise<ClassicResult> {
  const { spool, ...options } = withRate(verification);
  const progress = new ReplicatorProgress(direction.to);
  const onCursors: ClassicOptions['onCursors'] = (facts) => progress.add(facts, options.clock.now());
  const ports = await classicPorts(direction, { ...options, doubts, onCursors });
  const waits = { patienceMs: PATIENCE_MS, maxStallMs: STALL_MS };
  const result = await verifyClassic(ports, { ...options, ...waits, senders, ttlMs: 0 }, spool);
  const isStill = progress.stillMs >= STILL_MS && result.notCompared.some(({ reason }) => reason === 'pending');
  return isStill ? { ...result, replicatorStillMs: Math.round(progress.stillMs) } : result;
}

/** The directions that count for the verdict. A topic without any is not replicated. */
export function coveredBy(verdicts: readonly DirectionVerdict[]): readonly Coverage[] {
  return verdicts.flatMap(({ result, coverage }) =>
    result !== undefined || coverage.type === 'notChecked' ? coverage : [],
  );
}

async function verifyDirection(expected: ExpectedDirection, options: ClassicVerification): Promise<DirectionVerdict> {
  const { from, to } = expected;
  const { found, needsMessages } = options;
  const stopped = expected.type === 'stopped' ? expected : undefined;
  try {
    const { doubtCode, ...compared } = await compareAll(expected, options);
    // A period without messages is no doubt.
    const wasUsed =
      options.reading.sinceMs === undefined && (found.facts.get(from)?.wasWritten || compared.notCompared.length > 0);
    const isEmpty = compared.result === 'cannotTell' && doubtCode === 'emptySource';
    // Old copies are all that is left of a setup that has become one-way on purpose.
    const isOneWay = stopped?.sign === 'copies' && found.facts.get(to)?.cursors.has(from);
    const isInDoubt = stopped !== undefined && !isOneWay;
    const verdict = isInDoubt && compared.result === 'equal' ? 'cannotTell' : compared.result;
    const result = { ...compared, result: verdict, ...(stopped && { noReplicator: stopped.reason }) };
    if (isEmpty && !isInDoubt && !(needsMessages && wasUsed))
      return {
        from,
        to,
        result: withoutDoubt(result),
        coverage: { type: 'notApplicable', reason: noMessageText(from) },
      };
    return { from, to, result, coverage: coverageOf(verdict) };
  } catch (error) {
    const reason = [stopped?.reason ?? [], messageOf(error)].flat().join('; ');
    return { from, to, coverage: { type: 'notChecked', reason } };
  }
}

/** Compares the log, and then what only the compacted view has. */
async function compareAll(
  { from, to, type }: ExpectedDirection,
  { topic, clusters, found, reading, compare }: ClassicVerification,
): Promise<ClassicResult & { readonly compactedKeys?: KeyCounts }> {
  const [ports, destination] = [from, to].map((name) => clusters.get(name)) as [ReplicatedTopics, ReplicatedTopics];
  const direction = { topic, from, to, destination, source: type === 'stopped' ? withCursorAtEnd(ports, to) : ports };
  const senders = found.directions.flatMap((one) => (one.to === to ? one.from : []));
  const ofLog = await compare(direction, senders, type === 'replicated');
  const partitions = found.facts.get(from)?.compacted ?? [];
  if (partitions.length === 0) return ofLog;
  const doubting = (why: string): ClassicResult => ({
    ...ofLog,
    doubtCode: undefined,
    result: ofLog.result === 'different' ? 'different' : 'cannotTell',
    doubt: `the compacted view was not compared in full: ${why}`,
  });
  const compactedKeys = await verifyCompacted(direction, partitions, reading).catch(messageOf);
  if (typeof compactedKeys === 'string') return doubting(compactedKeys);
  const { compared, missing, unread } = compactedKeys;
  const isOnlyView = compared > 0 && ofLog.result === 'cannotTell' && ofLog.doubtCode === 'emptySource';
  const known = isOnlyView ? withoutDoubt(ofLog) : ofLog;
  const result = unread > 0 ? doubting('it has batches that cannot be opened, or too many keys') : known;
  return { ...result, compactedKeys, ...(missing > 0 && { result: 'different' }) };
}

function withoutDoubt({ doubt: _, doubtCode: __, ...counts }: ClassicResult): VerifyResult {
  return { ...counts, result: 'equal' };
}

/** Without a replicator, no message is on its way. A new one would begin at the end. */
function withCursorAtEnd(source: ReplicatedTopics, to: string): ReplicatedTopics {
  return {
    ...source,
    async replication(topic) {
      const facts = await source.replication(topic);
      return facts && { ...facts, cursors: new Map([[to, facts.ends], ...facts.cursors]) };
    },
  };
}

function originsIn({ compared, notCompared }: VerifyResult, { from, to }: Pair): readonly string[] {
  const others = notCompared.flatMap(({ reason, clusters = [] }) => {
    if (reason === 'fromOtherCluster') return clusters;
    return reason === 'fromDestination' ? to : [];
  });
  return compared > 0 ? [from, ...others] : others;
}
