/** For each module: the files with its decisions, its published laws, and the operations of its vectors that those laws cover. */
import {
  type RegisterTest,
  testDedupKeys,
  testFitChecks,
  testForwarding,
  testJoinLattice,
  testMergeRule,
  testReBatcher,
} from 'isthmus/testing';
import type { Operation } from '../vectors/operations.js';
import type * as Tested from './tested.js';

export type Build = typeof Tested;

export interface Module {
  /**
   * Patterns of paths in `src/modules`, where `forwarding` stands for `src/forwarding/core`.
   * Code that only reads or writes bytes is no decision.
   */
  readonly files: RegExp;
  readonly operations: readonly Operation[];
  laws(build: Build, test: RegisterTest): void;
}

export const MODULES: Readonly<Record<string, Module>> = {
  'join-lattice': {
    files: /^(join-lattice\/|ring\/(buckets|range))/,
    operations: ['joinShapes', 'equalShapes'],
    laws: (build, test) => testJoinLattice(build.joinLattice, test),
  },
  'fit-checks': {
    files: /^(fit-checks\/|ring\/(buckets|range))/,
    operations: ['checkFit', 'choosePath'],
    laws: (build, test) => testFitChecks(build.fitChecks, test),
  },
  're-batcher': {
    files: /^(re-batcher\/(?!part|scratch)|fit-checks\/|ring\/(buckets|range))/,
    operations: ['planParts', 'rebatch'],
    laws: (build, test) => testReBatcher(build.reBatcher, test),
  },
  'dedup-keys': {
    files: /^(dedup-keys\/(?!frontier|step)|entry\/order|ring\/range)/,
    operations: ['producerKey', 'comparePositions', 'offer', 'inherit'],
    laws: (build, test) => testDedupKeys(build.dedupKeys, test),
  },
  frontiers: {
    files: /^dedup-keys\/(frontier|step)/,
    operations: ['formatFrontier', 'parseFrontier', 'joinFrontiers', 'filterBatch', 'compactFrontier'],
    laws: (build, test) => testDedupKeys(build.dedupKeys, test),
  },
  'merge-rule': {
    files: /^(merge-rule\/|layout\/equal-width|ring\/(buckets|range))/,
    operations: ['nextShape'],
    laws: (build, test) => testMergeRule(build.mergeRule, test),
  },
  forwarding: {
    files: /^(forwarding\/|ring\/range)/,
    operations: ['divideBatch', 'admitOffer', 'admitSpan', 'admitSpans', 'inheritWindows'],
    laws: (build, test) => testForwarding(build.forwarding, test),
  },
};
