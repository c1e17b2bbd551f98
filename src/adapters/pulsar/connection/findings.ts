import type { Condition } from '../../../core/health/index.js';
import type { Finding, PlacedFinding } from '../../../ports/index.js';

/** Gives findings their place, and a code if they have none. */
export function placed(
  code: Condition['code'],
  place: Condition['place'],
  findings: readonly Finding[],
): readonly PlacedFinding[] {
  return findings.map((finding) => ({ code, place, ...finding }));
}
