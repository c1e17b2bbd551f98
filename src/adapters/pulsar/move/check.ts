/** Checks the moves of a selection as the running processes do, and says what each will do. */
import { messageOf } from '../../../core/errors.js';
import {
  isPattern,
  type Move,
  matches,
  moveOf,
  namespaceOf,
  REPLICATED_SOURCE,
  type Selection,
  settingsFor,
} from '../../../core/selection/index.js';
import { ConcurrencyLimit, getOrCreate } from '../../../platform/index.js';
import type { Finding, PatternCount, PlacedFinding, PlannedMove } from '../../../ports/index.js';
import { placed } from '../check/findings.js';
import type { PulsarConnection } from '../cluster/connection.js';
import { moveAdvice } from './advice.js';
import { inspectMove } from './inspect.js';
import { describeTopic, listTopics } from './topics.js';

export interface MoveCheck {
  readonly findings: readonly PlacedFinding[];
  readonly patterns: readonly PatternCount[];
  readonly moves: readonly PlannedMove[];
}

const AT_ONCE = 8;
const RIGHTS = 'check that the brokers answer, and that the role may produce and consume in both namespaces';

/** Leaves out the moves of clusters that cannot be used. */
export async function checkMoves(
  selection: Selection,
  clusters: ReadonlyMap<string, PulsarConnection>,
): Promise<MoveCheck> {
  const { wanted, findings, patterns } = await selectMoves(selection, clusters);
  const advice = new Map<string, Promise<readonly Finding[]>>();
  const turns = new ConcurrencyLimit(AT_ONCE);
  const checks = wanted.map((move) =>
    turns.run(async () => {
      const { topic, as } = move;
      const [from, to] = [clusters.get(move.from), clusters.get(move.to)];
      if (from === undefined || to === undefined) return [];
      const place = { topic, from: move.from, to: move.to };
      const fault = { severity: 'fault', where: `topic ${topic} from ${move.from} to ${move.to}` } as const;
      if (settingsFor(selection, topic).directions.length > 0) {
        findings.push(...placed('moveRefused', place, [{ ...fault, ...REPLICATED_SOURCE }]));
        return [];
      }
      const { findings: own, plan } = await inspectMove(move, from, to).catch((error: unknown) => ({
        findings: [{ ...fault, what: messageOf(error), remedy: RIGHTS }],
        plan: undefined,
      }));
      const key = JSON.stringify([move.from, namespaceOf(topic), move.to, namespaceOf(as)]);
      const policies = plan === undefined ? [] : await getOrCreate(advice, key, () => moveAdvice(move, from, to));
      findings.push(...placed('moveRefused', place, [...own, ...policies]));
      if (plan === undefined) return [];
      const { shape } = plan;
      const [count, unit] =
        'segments' in shape ? [shape.segments, 'segment'] : [Math.max(1, shape.partitions), 'partition'];
      const destination = `${count.toLocaleString('en-US')} ${unit}${count === 1 ? '' : 's'}`;
      const source = describeTopic(plan.source.layout);
      return {
        ...place,
        as,
        source,
        destination,
        createsDestination: plan.destination === undefined,
        isVerbatim: plan.isVerbatim,
      };
    }),
  );
  return { moves: (await Promise.all(checks)).flat(), findings, patterns };
}

async function selectMoves({ moves }: Selection, clusters: ReadonlyMap<string, PulsarConnection>) {
  const wanted = new Map<string, Move>();
  const findings: PlacedFinding[] = [];
  const patterns: PatternCount[] = [];
  for (const [entry, { from }] of moves ?? []) {
    const cluster = clusters.get(from);
    if (moves === undefined || cluster === undefined) continue;
    const namespace = namespaceOf(entry);
    const listed = isPattern(entry) ? await listTopics(cluster.admin, namespace).catch(messageOf) : [entry];
    if (typeof listed === 'string') {
      const where = `namespace ${namespace} on cluster ${from}`;
      findings.push({
        severity: 'fault',
        code: 'namespaceUnreadable',
        place: { cluster: from, namespace },
        where,
        what: listed,
        remedy: RIGHTS,
      });
      continue;
    }
    const found = listed
      .flatMap((topic) => (matches(entry, topic) && moveOf(moves, topic)) || [])
      .filter((move) => move.from === from);
    for (const move of found) wanted.set(move.topic, move);
    if (isPattern(entry)) patterns.push({ pattern: entry, topics: found.length });
    if (found.length > 0) continue;
    const [what, remedy] = ['it selects no topic yet', 'correct it, unless its topics will be created later'];
    findings.push({
      severity: 'advice',
      code: 'patternEmpty',
      place: { topic: entry },
      where: `pattern ${entry}`,
      what,
      remedy,
    });
  }
  return { wanted: [...wanted.values()].sort((a, b) => a.topic.localeCompare(b.topic)), findings, patterns };
}
