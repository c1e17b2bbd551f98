/** The code that is mutated. The laws and their generators keep their own, unchanged copy of it. */
export * as dedupKeys from 'isthmus/dedup-keys';
export * as fitChecks from 'isthmus/fit-checks';
export * as forwarding from 'isthmus/forwarding';
export * as joinLattice from 'isthmus/join-lattice';
export * as mergeRule from 'isthmus/merge-rule';
export * as reBatcher from 'isthmus/re-batcher';
export { resultOf } from '../vectors/operations.js';
