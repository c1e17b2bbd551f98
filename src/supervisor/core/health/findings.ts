/** A check reports findings, and a failed step of the supervisor does too. Only this file turns them into conditions and problems. */
import type { ProblemCode } from './codes.js';
import type { Condition, ProblemPlace } from './types.js';

/** The result of a check of a cluster or a topic: the object, the problem and the remedy. */
export interface Finding {
  /** `fault`: the cluster or topic cannot be replicated. `advice`: it can be replicated, but with a limitation. */
  readonly severity: 'fault' | 'advice';
  readonly where: string;
  readonly what: string;
  readonly remedy: string;
  /** The code in the list of problems. Default: a general one for the step that has failed. */
  readonly code?: ProblemCode;
  /** @internal True if no broker of the cluster has answered. */
  readonly isSilence?: boolean;
}

/** A finding, with the code, the place and the command that it would have as a problem. */
export type PlacedFinding = Finding & Pick<Condition, 'code' | 'place' | 'command'>;

/** A step of the supervisor that fails. */
export interface ObstacleFacts extends Omit<Finding, 'where'> {
  readonly step: string;
  readonly place: ProblemPlace;
  readonly where?: string;
}

const STEP_CODES: Readonly<Record<string, ProblemCode>> = {
  prepare: 'clusterUnusable',
  readPolicies: 'namespaceUnreadable',
  watchTopics: 'namespaceUnreadable',
  findTopic: 'topicUnusable',
  createTopic: 'topicMissing',
  openTopic: 'topicUnusable',
  openMove: 'moveRefused',
  retain: 'sourceUnreadable',
  control: 'layoutRefused',
};

/** The source keeps the messages of a topic that a destination lacks, so its backlog grows until the operator takes one of these ways. */
export const MISSING_TOPIC_REMEDY =
  'create it, or set createTopics to true; a source keeps its messages until then. If it is not to be replicated, list it under topics with directions: [], and run isthmus end for it';

export function isFault({ severity }: Pick<Finding, 'severity'>): boolean {
  return severity === 'fault';
}

/** Gives findings their place, and a code if they have none. */
export function placed(code: ProblemCode, place: ProblemPlace, findings: readonly Finding[]): readonly PlacedFinding[] {
  return findings.map((finding) => ({ code, place, ...finding }));
}

export function conditionOf({ code, place, what, remedy, command }: Omit<PlacedFinding, 'where'>): Condition {
  return { code, place, cause: what, remedy, ...(command && { command }) };
}

/** An obstacle of an unknown step blocks its direction. The cause keeps a place that an adapter has named itself. */
export function conditionOfObstacle({ step, code, where, ...obstacle }: ObstacleFacts): Condition {
  const what =
    where === undefined || where === placeText(obstacle.place) ? obstacle.what : `${where}: ${obstacle.what}`;
  return conditionOf({ ...obstacle, what, code: code ?? STEP_CODES[step] ?? 'directionBlocked' });
}

/** The place of a step, as the member `where` of a finding. */
export function placeText({ cluster, namespace, topic, from, to }: ProblemPlace): string {
  if (from !== undefined) return `topic ${topic} from ${from} to ${to}`;
  if (cluster === undefined) return `topic ${topic}`;
  if (topic !== undefined) return `topic ${topic} on cluster ${cluster}`;
  return namespace === undefined ? `cluster ${cluster}` : `namespace ${namespace} on cluster ${cluster}`;
}
