/** The short form of `verify` for many topics. */
import { type BriefForm, totalOf } from '../../brief.js';
import { type Facts, oneLine } from '../../jobs.js';
import { plural } from '../../status/index.js';

const VERDICT = /: ((repaired, and now )?equal|different|cannot tell): /;
const EQUAL = 'equal';

export const VERIFY_BRIEF: BriefForm = {
  digest(result) {
    const { job, outcome, results, lines } = result;
    const isAbout = (line: string) => (facts: Facts) =>
      line.startsWith(oneLine(`${job.topic}, ${facts.from} -> ${facts.to}: `));
    const notable = results.filter((one) => one.result === 'different' || one.result === 'cannotTell' || one.repaired);
    if (notable.length > 0) {
      const verdicts = notable.flatMap(
        (facts) => lines.find((line) => isAbout(line)(facts) && VERDICT.test(line)) ?? [],
      );
      const isDetail = (line: string) =>
        !verdicts.includes(line) && (notable.some(isAbout(line)) || !results.some(isAbout(line)));
      return {
        weight: totalOf([result], 'missing', 'changed'),
        lines: verdicts,
        details: lines.filter(isDetail).map((line) => line.replace(`${job.topic}, `, '')),
      };
    }
    const verdict = outcome === 'unchanged' ? 'no messages to compare' : EQUAL;
    const notes = results.flatMap(({ noReplicator }) => noReplicator ?? []);
    return { group: notes.length > 0 ? `${verdict}, but ${notes.join('; ')}` : verdict, weight: notes.length };
  },
  sumUp(group, results) {
    if (group !== EQUAL) return undefined;
    return `${plural(results.length, 'topic')}, ${plural(totalOf(results, 'compared'), 'message')} compared`;
  },
};
