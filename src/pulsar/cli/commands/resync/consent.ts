/** A standby with consumers of its own looks like one after a drill, so every resync needs the consent of a person. */
import type { Call } from '../../arguments.js';
import type { Report } from '../../jobs.js';

/** The fact that is 1 if a job changes something. A terminal asks once for all such jobs, after their dry run. */
export const CHANGES = 'changes';

export function hasConsent({ yes }: Call, { confirmed = [] }: Report): boolean {
  return yes || confirmed.some((facts) => facts[CHANGES] === 1);
}

export function consentError(from: string, to: string): Error {
  const what = `as a mirror, ${to} would lose each message that is acknowledged on ${from}`;
  return new Error(`${what}. Nothing was changed. If no application needs its own backlog on ${to}, add --yes`);
}
