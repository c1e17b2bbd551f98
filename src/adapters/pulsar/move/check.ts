/** Checks the moves of the settings as the running processes do, and says what each will carry and leave behind. */

import { messageOf } from '../../../core/errors.js';
import { placed } from '../../../core/health/index.js';
import { describeItem, type InventoryItem, stopsCutover } from '../../../core/inventory/index.js';
import {
  isPattern,
  type Move,
  type Moves,
  matches,
  moveOf,
  namespaceOf,
  possibleOwners,
  REPLICATED_SOURCE,
  type Selection,
  settingsFor,
} from '../../../core/selection/index.js';
import { ConcurrencyLimit, getOrCreate } from '../../../platform/index.js';
import type { Finding, PatternCount, PlacedFinding, PlannedMove } from '../../../ports/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { moveAdvice } from './advice.js';
import { inspectMove } from './inspect.js';
import { itemOf, Survey, takeInventory } from './inventory/index.js';
import { describeTopic, listTopics, partitionsOf } from './topics.js';

export interface MoveCheck {
  readonly findings: readonly PlacedFinding[];
  readonly patterns: readonly PatternCount[];
  readonly moves: readonly PlannedMove[];
}

type Clusters = ReadonlyMap<string, PulsarConnection>;

const AT_ONCE = 8;
const RIGHTS = 'check that the brokers answer, and that the role may produce and consume in both namespaces';

/** Leaves out the moves of clusters that cannot be used. */
export async function checkMoves(selection: Selection, clusters: Clusters): Promise<MoveCheck> {
  const { moves = new Map() } = selection;
  const { wanted, findings, patterns } = await selectMoves(moves, clusters);
  const turns = new ConcurrencyLimit(AT_ONCE);
  const checks = wanted.map((move) =>
    turns.run(async () => {
      const [from, to] = [clusters.get(move.from), clusters.get(move.to)];
      if (from === undefined || to === undefined) return [];
      const place = { topic: move.topic, from: move.from, to: move.to };
      const fault = { severity: 'fault', where: whereOf(move) } as const;
      const checked: Checked =
        settingsFor(selection, move.topic).directions.length > 0
          ? { findings: [{ ...fault, ...REPLICATED_SOURCE }] }
          : await checkMove(move, moves, from, to).catch((error: unknown) => ({
              findings: [{ ...fault, what: messageOf(error), remedy: RIGHTS }],
            }));
      findings.push(...placed('moveRefused', place, checked.findings));
      return checked.planned ?? [];
    }),
  );
  return { moves: (await Promise.all(checks)).flat(), findings, patterns };
}

interface Checked {
  readonly findings: readonly Finding[];
  readonly planned?: PlannedMove;
}

function whereOf({ topic, from, to }: Move): string {
  return `topic ${topic} from ${from} to ${to}`;
}

async function checkMove(move: Move, moves: Moves, from: PulsarConnection, to: PulsarConnection): Promise<Checked> {
  const { findings, plan } = await inspectMove(move, from, to);
  if (plan === undefined) return { findings };
  const { source, destination, shape, isVerbatim } = plan;
  const partitions = 'partitions' in shape ? shape.partitions : undefined;
  const topic = `${partitions === undefined ? 'topic' : 'persistent'}://${move.as}`;
  const facts = await new Survey({
    ...{ move, moves: () => moves, subscriptionPrefix: from.subscriptionPrefix, hasBegun: plan.begun !== undefined },
    source: { cluster: from, topic: source.topic, partitions: partitionsOf(source) },
    destination: { cluster: to, topic, partitions, isMissing: destination === undefined },
  }).read(0);
  const inventory = takeInventory(facts).map(itemOf);
  const [count, unit] =
    'segments' in shape ? [shape.segments, 'segment'] : [Math.max(1, shape.partitions), 'partition'];
  return {
    findings: [...findings, ...moveAdvice(facts), ...inventory.flatMap((item) => leftBehind(move, item))],
    planned: {
      ...{ topic: move.topic, from: move.from, to: move.to, as: move.as },
      source: describeTopic(source.layout),
      destination: `${count} ${unit}${count === 1 ? '' : 's'}`,
      createsDestination: destination === undefined,
      isVerbatim,
      inventory,
    },
  };
}

/** The move can begin all the same, so it is no fault. */
function leftBehind(move: Move, item: InventoryItem): readonly Finding[] {
  if (item.fate !== 'leftBehind' || item.isAccepted) return [];
  const accept = `${stopsCutover(item) ? 'Otherwise, the cut-over stops until the move has' : 'Or give the move'} accept: [${item.kind}]`;
  const [what, remedy] = [`it leaves behind ${describeItem(item)}`, `${item.remedy}. ${accept}`];
  return [{ severity: 'advice', code: 'leftBehind', where: whereOf(move), what, remedy }];
}

async function selectMoves(moves: Moves, clusters: Clusters) {
  const wanted = new Map<string, Move>();
  const findings: PlacedFinding[] = [];
  const patterns: PatternCount[] = [];
  const lists = new Map<string, Promise<readonly string[] | string>>();
  for (const [entry, { from }] of moves) {
    const cluster = clusters.get(from);
    if (cluster === undefined) continue;
    const namespace = namespaceOf(entry);
    const list = () => listTopics(cluster.admin, namespace).catch(messageOf);
    const listed = await getOrCreate(lists, JSON.stringify([from, namespace]), list);
    if (typeof listed === 'string' && isPattern(entry)) {
      const [place, where] = [{ cluster: from, namespace }, `namespace ${namespace} on cluster ${from}`];
      findings.push({ severity: 'fault', code: 'namespaceUnreadable', place, where, what: listed, remedy: RIGHTS });
      continue;
    }
    const topics = new Set(typeof listed === 'string' ? [] : listed);
    const found = [...new Set(isPattern(entry) ? topics : [entry, ...topics])]
      .filter((topic) => [topic, ...possibleOwners(topic)].some((name) => matches(entry, name)))
      .flatMap((topic) => moveOf(moves, topic, (name) => topics.has(name)) ?? [])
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
