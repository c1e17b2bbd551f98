import {
  type ContinuityFacts,
  continuity,
  type FactName,
  neededFact,
  type Verdict,
} from '../../core/replication/index.js';

export type FactSources = { readonly [Name in FactName]?: () => Promise<ContinuityFacts[Name]> };

/** Gets the facts that the decision needs, one after the other. */
export async function ask(sources: FactSources): Promise<Verdict> {
  let facts: ContinuityFacts = {};
  const open = () => (Object.keys(sources) as FactName[]).filter((name) => !(name in facts));
  for (let name = neededFact(facts, open()); name !== undefined; name = neededFact(facts, open())) {
    facts = { ...facts, [name]: await sources[name]?.() };
  }
  return decided(facts);
}

/** Throws if the answer is `unknown`, so that the caller tries again. */
export function decided(facts: ContinuityFacts): Verdict {
  const verdict = continuity(facts);
  if (verdict.answer === 'unknown') throw new Error(verdict.reason);
  return verdict;
}
