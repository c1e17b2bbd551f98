/** The deliberate breaks since the last release, each with its upgrade step. Empty the list after a release. */
import type { Break } from './upgrade.js';

export const BREAKS: readonly Break[] = [];
