/** The five modules keep their laws, and each law fails for an implementation that breaks it. */
import * as fc from 'fast-check';
import * as dedupKeys from 'isthmus/dedup-keys';
import * as fitChecks from 'isthmus/fit-checks';
import * as joinLattice from 'isthmus/join-lattice';
import * as mergeRule from 'isthmus/merge-rule';
import * as reBatcher from 'isthmus/re-batcher';
import { testDedupKeys, testFitChecks, testJoinLattice, testMergeRule, testReBatcher } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { cases } from '../support/cases.js';
import { WRONG_FOR_ANY_FORMAT } from './wrong-for-any-format.js';
import { WRONG_FRONTIERS, withFrontier } from './wrong-frontiers.js';
import { type Suite, WRONG } from './wrong-modules.js';

async function withSettings(settings: Parameters<typeof fc.configureGlobal>[0], work: () => Promise<void>) {
  const before = fc.readConfigureGlobal();
  fc.configureGlobal({ ...before, ...settings });
  await work().finally(() => fc.configureGlobal(before));
}

const SUITES: readonly Suite[] = [
  (test) => testJoinLattice(joinLattice, test),
  (test) => testFitChecks(fitChecks, test),
  (test) => testReBatcher(reBatcher, test),
  (test) => testDedupKeys(dedupKeys, test),
  (test) => testMergeRule(mergeRule, test),
];

describe('the modules of isthmus', () => {
  for (const suite of SUITES) suite((title, law) => it(title, () => withSettings({ numRuns: cases(120) }, law)));
});

function lawsOf(suite: Suite) {
  const laws = new Map<string, () => Promise<void>>();
  suite((title, law) => laws.set(title, law));
  return laws;
}

const brokenLaws = [...WRONG, ...WRONG_FOR_ANY_FORMAT, ...WRONG_FRONTIERS].map(([fault, words, suite]) => {
  const [title = `no law has "${words}"`, law] = [...lawsOf(suite)].find(([one]) => one.includes(words)) ?? [];
  return { fault, title, law };
});

describe('a wrong implementation', () => {
  // The seed is fixed also in a random run: a law finds a rare fault only with some probability.
  it.each(brokenLaws.map((one) => [one.fault, one.title, one.law] as const))('that %s breaks "%s"', (_, __, law) =>
    withSettings({ seed: 1, endOnFailure: true }, () => expect(law?.()).rejects.toThrow(/Counterexample/)),
  );

  it('exists for each law', () => {
    const titles = SUITES.flatMap((suite) => [...lawsOf(suite).keys()]);
    expect(new Set(brokenLaws.map(({ title }) => title))).toEqual(new Set(titles));
  });

  it('is reported with the broken rule, the seed and a reduced input', async () => {
    const [law] = lawsOf((test) => testJoinLattice({ joinShapes: async (a) => a }, test)).values();
    await expect(law?.()).rejects.toThrow(/^the join is not commutative: expected "0\/\d", found "0\/\d.*\n.*\n{ seed/);
  });
});

describe('a part of a module', () => {
  const asJson = async <T>(value: T): Promise<T> => JSON.parse(JSON.stringify(value));
  const { checkFit } = fitChecks;
  const { planParts } = reBatcher;
  const { nextShape } = mergeRule;
  const withAnyBuckets = (input: mergeRule.NextShapeInput) =>
    nextShape({ ...input, equalWidth: false, peers: input.peers.map((peer) => ({ ...peer, equalWidth: false })) });

  it.each<[string, number, Suite]>([
    ['checkFit', 3, (test) => testFitChecks({ checkFit: (...args) => asJson(checkFit(...args)) }, test)],
    ['planParts', 6, (test) => testReBatcher({ planParts: async (...args) => asJson(planParts(...args)) }, test)],
    ['a merge rule without equalWidth', 12, (test) => testMergeRule({ nextShape: withAnyBuckets }, test)],
  ])('%s alone keeps its %i laws', async (_, count, suite) => {
    const laws = [...lawsOf(suite).values()];
    expect(laws).toHaveLength(count);
    for (const law of laws) await withSettings({ numRuns: cases(30) }, law);
  });

  it('dedup keys without a frontier get none of its laws, and a frontier that answers with promises keeps them all', async () => {
    const { producerKey, DedupWindow } = dedupKeys;
    const without = lawsOf((test) => testDedupKeys({ producerKey, DedupWindow }, test));
    const ofFrontier = [...lawsOf(withFrontier(() => ({})))].filter(([title]) => !without.has(title));
    expect(ofFrontier).toHaveLength(8);
    for (const [, law] of ofFrontier) await withSettings({ numRuns: cases(30) }, law);
  });

  it('an object without any function to test is refused, because no law would run', () => {
    expect(() => testFitChecks({} as never, it)).toThrow('must have the function checkFit or choosePath');
    expect(() => testReBatcher(undefined as never, it)).toThrow('must have the function planParts or rebatch');
  });
});
