import { expect, it } from 'vitest';
import { formatOffer } from '../../../../src/modules/dedup-keys/index.js';
import { FULL_RANGE } from '../../../../src/modules/ring/index.js';
import { copyRequestOf, restOfRuns } from '../../../../src/replication/send-queue/loop/runs.js';

it('each part of a run keeps its own offer, in a plain request and after a cut', () => {
  const batches = [0, 100, 200].map((lowestHash) => {
    return { position: { ledgerId: 1n, entryId: 1n, part: lowestHash + 99 }, lowestHash, data: 'part', bytes: 4 };
  });
  const offers = batches.map(({ position, lowestHash }, i) => {
    return formatOffer({ position, previous: batches[i - 1]?.position, lowestHash, sourceRange: FULL_RANGE });
  });
  const runs = offers.slice(0, 1).map((offer) => ({ segmentId: 0, createdAtMs: 1, offer, batches }));
  expect(copyRequestOf({ producer: 'east', runs }).copies.map(({ offer }) => offer)).toEqual(offers);
  expect(restOfRuns(runs, 2).map(({ offer }) => offer)).toEqual(offers.slice(2));
});
