/** The laws of `checkFit`, for any format. */
import type { Fit, RemoteSegments, Stamp } from '../../modules/fit-checks/index.js';
import { contains, type HashRange } from '../../modules/ring/index.js';
import { check, checkEqual } from '../suite/index.js';
import { arbHashedBatch, bucketOf, coverOf } from './hashed-batches.js';
import type { Law } from './law.js';

interface Question {
  readonly sourceRange: HashRange;
  readonly stamp: Stamp;
  readonly remote: RemoteSegments;
}

export function checkFitLaws(
  checkFit: (sourceRange: HashRange, remote: RemoteSegments, stamp?: Stamp) => Fit | Promise<Fit>,
  law: Law,
): void {
  // Several questions share each layout object, so that a wrong cache shows.
  const inputs = arbHashedBatch().map(({ sourceRange, remote, later, ranges }) => {
    const stamps = ranges.map(({ start, end }) => ({ min: start, max: end }));
    return { remotes: [remote, later], sourceRanges: [sourceRange, ...ranges], stamps };
  });
  const forEachQuestion = (title: string, holds: (question: Question) => Promise<void>) =>
    law(title, inputs, async ({ remotes, sourceRanges, stamps }) => {
      for (const [i, sourceRange] of sourceRanges.entries()) {
        for (const remote of remotes) await holds({ sourceRange, remote, stamp: stamps.at(-i) as Stamp });
      }
    });
  const fitOf = async ({ sourceRange, remote, stamp }: Question) => checkFit(sourceRange, remote, stamp);

  forEachQuestion('checkFit lets a batch pass only into the segment and bucket of all its hashes', async (question) => {
    const fit = await fitOf(question);
    if (fit.kind !== 'verbatim') return;
    checkEqual(fit.segmentId, coverOf(question.remote, question.sourceRange)?.segmentId, rule(question, 'segment'));
    check(failedCheck(question) === undefined, `${rule(question, 'answer')}: the stamp spans several buckets`);
  });

  forEachQuestion('checkFit lets each batch pass that fits, and otherwise names the failed check', async (question) => {
    const { kind, reason } = await fitOf(question);
    const failed = failedCheck(question);
    checkEqual([kind, reason], failed ? ['rebatch', failed] : ['verbatim', 'fits'], rule(question, 'answer'));
  });

  forEachQuestion(
    'without a stamp, checkFit lets a batch pass only into a segment with one bucket',
    async (question) => {
      const { sourceRange, remote } = question;
      const isWhole = coverOf(remote, sourceRange)?.entryBucketSplits.length === 0;
      const { kind } = await checkFit(sourceRange, remote);
      checkEqual(
        kind,
        isWhole ? 'verbatim' : 'rebatch',
        `the answer for the source range ${sourceRange.start}..${sourceRange.end} is wrong`,
      );
    },
  );
}

function failedCheck({ sourceRange, remote, stamp }: Question): 'segmentFit' | 'bucketFit' | undefined {
  const cover = coverOf(remote, sourceRange);
  if (cover === undefined) return 'segmentFit';
  return contains(bucketOf(cover, stamp.min), stamp.max) ? undefined : 'bucketFit';
}

function rule({ sourceRange: { start, end }, stamp: { min, max } }: Question, what: string): string {
  return `the ${what} for the source range ${start}..${end} and the stamp ${min}..${max} is wrong`;
}
