/** Moves that a release has begun. test/fixtures/releases/write-moves.mjs has written their records with that release. */
import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { RELEASES } from '../../scripts/releases.js';
import { MoveRecords } from '../../src/adapters/pulsar/move/record.js';
import { StateTopic } from '../../src/adapters/pulsar/state/index.js';
import { directionNames, keeperOf } from '../../src/adapters/pulsar/topic/direction-names.js';
import { encodeMessage, joinBuffers } from '../../src/modules/entry/index.js';
import { systemClock } from '../../src/platform/index.js';
import { PREPARATION } from '../../src/runtime/cutover/preparation.js';
import { ModelBroker } from '../adapters/pulsar/model-broker.js';
import { GROUP, PREPARED } from './sample-values.js';

it.each(RELEASES.slice(2).flatMap((release) => ['copying', 'fencing', 'done'].map((stage) => [release, stage])))(
  'a move of release %s that is %s keeps its subscriptions and records',
  async (release, stage) => {
    const file = new URL(`../fixtures/releases/${release}/moves.json`, import.meta.url);
    const sample = JSON.parse(readFileSync(file, 'utf8'));
    const topic = 'persistent://public/isthmus/state';
    const broker = new ModelBroker();
    broker.create(topic);
    for (const [partitionKey, value] of sample.records as [string, string][]) {
      const outer = { producerName: 'old', sequenceId: 0n, publishTimeMs: 0, partitionKey };
      broker.append(topic, joinBuffers(encodeMessage(Buffer.from(value), { outer, stamp: false })));
    }
    const state = new StateTopic({ client: broker.client(), topic, clock: systemClock });
    onTestFinished(() => state.close());
    const move = { topic: `shop/eu/${stage}`, from: 'old', to: 'new', as: `shop/eu/${stage}-2` };
    const names = directionNames('isthmus', move);
    const records = new MoveRecords(state, names.store);

    expect({ ...names, keeper: keeperOf('isthmus', move) }).toMatchObject(sample.names[stage]);
    expect(await records.begun()).toEqual({
      source: { topic: `persistent://${move.topic}`, segmentId: 0, createdAtMs: 1_700_000_000_000, partitions: 3 },
      destination: { topic: `persistent://${move.as}`, segmentId: 0, createdAtMs: 1_700_000_000_000, partitions: 5 },
      partitioner: 'java',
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
