/** Finds processes that share the work with different settings. The one that leads a cluster decides what is synced and audited. */
import { createHash } from 'node:crypto';
import { type Problem, problemOf } from '../../../supervisor/core/health/index.js';
import type { Selection } from '../../../supervisor/core/selection/index.js';
import type { StatusDocument } from './document.js';

/** A hash of each part of the configuration that must be equal. Addresses, credentials and limits may differ. */
export function settingsDigests({ defaults, topics, moves, classicTopics }: Selection): Record<string, string> {
  const parts = { defaults, topics, moves: moves ?? {}, classicTopics: classicTopics ?? {} };
  const digestOf = (part: object) => createHash('sha256').update(canonical(part)).digest('hex').slice(0, 12);
  return Object.fromEntries(Object.entries(parts).map(([name, part]) => [name, digestOf(part)]));
}

/** The order of entries and of list items does not count. */
function canonical(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  // The two clusters of a direction are a list too, and their order counts.
  const itemOf = (item: unknown) => JSON.stringify(item);
  if (Array.isArray(value)) return `[${value.map(itemOf).sort()}]`;
  const members = (value instanceof Map ? [...value] : Object.entries(value)).filter(([, one]) => one !== undefined);
  return `{${members.map(([name, one]) => `${JSON.stringify(name)}:${canonical(one)}`).sort()}}`;
}

/** Compares only processes of one version, because another version can have other defaults. */
export function differingSettings(all: readonly StatusDocument[], atMs: number): readonly Problem[] {
  const sorted = all.toSorted((a, b) => a.process.localeCompare(b.process));
  const differences = sorted.flatMap(({ process, version, settingsDigests: own = {} }) => {
    const first = sorted.find((one) => one.version === version && one.settingsDigests !== undefined);
    const parts = Object.keys(own).filter((part) => own[part] !== first?.settingsDigests?.[part]);
    return parts.length === 0 ? [] : `${first?.process} and ${process} differ in ${parts.join(', ')}`;
  });
  if (differences.length === 0) return [];
  return [
    problemOf({ code: 'configurationsDiffer', place: {}, cause: `the files of ${differences.join('; ')}` }, atMs),
  ];
}
