/** Works out which of the clusters and topics a check has covered, and makes its verdict. */
import { type Coverage, verdictOf } from '../../core/comparison/index.js';
import { isFault } from '../../core/health/index.js';
import { namespaceOf } from '../../core/selection/index.js';
import type { PlacedFinding } from '../../ports/index.js';

/** A fault with one of these codes ends the check of all that is in its place. */
const UNREAD: readonly PlacedFinding['code'][] = [
  'notChecked',
  'namespaceUnreadable',
  'clusterUnusable',
  'clusterUnreachable',
  'clustersConfused',
];

export interface CheckCoverage {
  readonly isReady: boolean;
  /** The known topics that were not checked completely. */
  readonly notChecked: readonly string[];
}

export function coverageOfCheck(findings: readonly PlacedFinding[], topics: readonly string[]): CheckCoverage {
  const faults = findings.filter(isFault);
  const unread = faults.filter(({ code }) => UNREAD.includes(code));
  // Hidden policies are no fault, because isthmus works without the permission to read them.
  const incomplete = [...unread, ...findings.filter(({ code }) => code === 'notChecked')];
  const places = new Set(incomplete.map(({ place }) => place.topic ?? place.namespace));
  const all: Coverage[] = [
    { type: 'checked', hasFault: faults.length > unread.length },
    ...unread.map(({ what: reason }) => ({ type: 'notChecked', reason }) as const),
  ];
  return {
    isReady: verdictOf(all).exitCode === 0,
    notChecked: topics.filter((topic) => [topic, namespaceOf(topic), undefined].some((place) => places.has(place))),
  };
}
