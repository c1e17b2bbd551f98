import type { Documents } from './documents.js';
import type { Release } from './release.js';

/** One attempt to use documents of the last release with today's package. */
export interface Trial {
  readonly release: Release;
  /** The folder of today's installed package. */
  readonly installed: string;
  /** The documents of the release, after the upgrade steps. */
  readonly documents: Documents;
  /** Those of the documents whose programs are checked. */
  readonly chosen: Documents;
  /** The folder that has a copy of the documents. */
  readonly folder: string;
}

export interface Outcome {
  /** The number of names, files or programs that were checked. */
  readonly count: number;
  readonly faults: readonly string[];
}

export type Check = (trial: Trial) => Outcome | Promise<Outcome>;
