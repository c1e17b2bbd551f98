/** Says which message a stored entry is, on clusters that copy with Pulsar's own replicator. */
import {
  type Entry,
  parseSourcePosition,
  repairedPosition,
  type SourcePosition,
} from '../../../modules/entry/index.js';

/** Where an entry was first stored. Entries with the same origin and the same publish time are the same messages. */
export interface Origin {
  readonly cluster: string;
  /** Undefined for a copy that does not name the position of its original. */
  readonly position: SourcePosition | undefined;
}

/**
 * Returns the origin of the entry that `cluster` stores at `at`; undefined for a marker. Retries and dead letters pass properties
 * on, so a source position counts only in a copy, and only the last one.
 */
export function originOf({ metadata }: Entry, cluster: string, at: SourcePosition): Origin | undefined {
  const { markerType, replicatedFrom } = metadata;
  if (markerType !== undefined) return undefined;
  if (replicatedFrom === undefined) return { cluster, position: at };
  return { cluster: replicatedFrom, position: positionIn(metadata.sourcePosition ?? repairedPosition(metadata)) };
}

function positionIn(text: string | undefined): SourcePosition | undefined {
  try {
    return text === undefined ? undefined : parseSourcePosition(text);
  } catch {
    return undefined;
  }
}

/** For the lines of Pulsar before 4.1: the first patch whose copies have the source position. The other lines never got it. */
const FIRST_PATCH: Readonly<Record<string, number>> = { '3.0': 11, '3.3': 6, '4.0': 4 };

/** True if the replicator of this version of Pulsar writes no source position. False for an unknown form of a version. */
export function lacksPosition(version: string): boolean {
  const [, major, minor, patch] = /^(\d+)\.(\d+)\.(\d+)/.exec(version) ?? [];
  const first = FIRST_PATCH[`${major}.${minor}`];
  return first === undefined ? Number(major) < 4 : Number(patch) < first;
}

export function lacksPositionText(cluster: string, version: string): string {
  return `${cluster} runs Pulsar ${version}, whose copies lack the position of their original`;
}
