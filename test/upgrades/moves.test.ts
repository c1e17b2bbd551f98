/** Moves that a release has begun. test/fixtures/releases/write-moves.mjs has written their records with that release. */
import { expect, it } from 'vitest';
import { RELEASES } from '../../scripts/releases.js';
import { MoveRecords } from '../../src/pulsar/adapter/move/record.js';
import { directionNames, keeperOf } from '../../src/pulsar/adapter/topic/direction-names.js';
import { PREPARATION } from '../../src/supervisor/runtime/cutover/preparation.js';
import { sampleOf, stateWith } from './sample-state.js';
import { GROUP, PREPARED } from './sample-values.js';

it.each(RELEASES.slice(2).flatMap((release) => ['copying', 'fencing', 'done'].map((stage) => [release, stage])))(
  'a move of release %s that is %s keeps its subscriptions and records',
  async (release, stage) => {
    const sample = sampleOf(release, 'moves.json');
    const state = stateWith(sample.records);
    const move = { topic: `shop/eu/${stage}`, from: 'old', to: 'new', as: `shop/eu/${stage}-2` };
    const names = directionNames('isthmus', move);
    const records = new MoveRecords(state, names.store);

    expect({ ...names, keeper: keeperOf('isthmus', move) }).toMatchObject(sample.names[stage]);
    expect(await records.begun()).toEqual({
      source: { topic: `persistent://${move.topic}`, segmentId: 0, createdAtMs: 1_700_000_000_000, partitions: 3 },
      destination: { topic: `persistent://${move.as}`, segmentId: 0, createdAtMs: 1_700_000_000_000, partitions: 5 },
      partitioner: 'java',
      usesMovedPosition: RELEASES.slice(7).some((one) => one === release) || undefined,
    });
    const marks = {
      source: new Map<number, unknown>([
        [0, { ledgerId: 7n, entryId: 5n }],
        [1, 'end'],
      ]),
      destination: new Map([[4, { ledgerId: 9n, entryId: 2n }]]),
    };
    const rights = [{ topic: `persistent://${move.topic}`, role: 'shop', actions: ['produce', 'consume'] }];
    expect(await records.cutover()).toEqual(stage === 'copying' ? undefined : { stage, marks, rights });
    if (release === '851e82d6') return;
    expect(await records.group()).toEqual(GROUP);
    expect(PREPARATION.parse(await state.progress(names.store, 'prepared').load(), 'prepared')).toEqual(PREPARED);
  },
);
