import {
  type ContinuityFacts,
  decided,
  type FactName,
  type FactsFor,
  type Question,
  type Verdict,
  verdictOrNeed,
} from '../../core/replication/index.js';

export type FactSources<Asked extends Question> = {
  readonly [Name in keyof FactsFor<Asked>]: () => Promise<FactsFor<Asked>[Name]>;
};

/** Fetches the facts that the verdict depends on, one after the other. Rejects if one stays missing, or the answer is `unknown`. */
export async function ask<Asked extends Question>(question: Asked, sources: FactSources<Asked>): Promise<Verdict> {
  const byName: { readonly [Name in FactName]?: () => Promise<unknown> } = sources;
  let facts: ContinuityFacts = {};
  for (;;) {
    const next = verdictOrNeed(question, facts);
    if (typeof next !== 'string' || next in facts) return decided(question, facts as FactsFor<Asked>);
    facts = { ...facts, [next]: await byName[next]?.() };
  }
}
