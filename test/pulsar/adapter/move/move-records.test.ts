/** The names and the stored records of a move, and the test for a source that has grown. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { encodeMessage, joinBuffers, type SegmentPlace } from '../../../../src/modules/entry/index.js';
import { systemClock } from '../../../../src/platform/index.js';
import { type Begun, MoveRecords, type StoredCutover } from '../../../../src/pulsar/adapter/move/record.js';
import { hasOlderHistory } from '../../../../src/pulsar/adapter/move/source-survey.js';
import { StateTopic } from '../../../../src/pulsar/adapter/state/index.js';
import {
  directionNames,
  directionOf,
  keeperOf,
  storeOf,
} from '../../../../src/pulsar/adapter/topic/direction-names.js';
import { ModelBroker } from '../model-broker.js';

const REPLICATION = { topic: 't/n/a', from: 'east', to: 'west' };
const MOVE = { ...REPLICATION, as: 't/n/b' };

describe('the names of a direction', () => {
  it.each([undefined, 't/n/a', 't/n/x>west:y', 't/n/x>y', 't:1/n/|%'])(
    'directionOf undoes storeOf for as = %s',
    (as) => {
      for (const to of ['west', 'east']) {
        expect(directionOf(storeOf('t/n/a', 'east', to, as), to)).toEqual({ ...REPLICATION, to, as });
      }
    },
  );

  it('replication keeps its released names', () => {
    expect(directionNames('isthmus', REPLICATION)).toEqual({
      subscription: 'isthmus.west',
      pinSubscription: 'isthmus.pin.east',
      readSubscription: 'isthmus.read.east',
      origin: 'east',
      store: { topic: 't/n/a', remote: 'east>west' },
    });
  });

  it('a move has its own origin and store, and subscriptions without slashes that no other move has', () => {
    const store = { topic: 't/n/a', remote: 'east>west:t/n/b' };
    expect(directionNames('isthmus', MOVE)).toMatchObject({ origin: 'east:t/n/a', store });
    const moves = [{}, { topic: 't/n/c' }, { from: 'west' }, { to: 'east' }, { as: 't/n/c' }].map((own) => ({
      ...MOVE,
      ...own,
    }));
    const names = moves.flatMap((move) => {
      const { subscription, pinSubscription, readSubscription } = directionNames('isthmus', move);
      return [subscription, pinSubscription, readSubscription, keeperOf('isthmus', move)];
    });
    expect(new Set(names).size).toBe(20);
    for (const name of names) expect(name).toMatch(/^isthmus\.(pin\.|read\.|keep\.)?move-[0-9a-f]{8}$/);
  });
});

describe('MoveRecords', () => {
  const STATE = 'persistent://public/isthmus/state';
  const { store } = directionNames('isthmus', MOVE);
  const BEGUN: Begun = {
    source: { topic: 'persistent://t/n/a', segmentId: 0, createdAtMs: 1_700_000_000_000, partitions: 0 },
    destination: { topic: 'topic://t/n/b', segmentId: 4, createdAtMs: 5 },
    partitioner: 'java',
  };
  const source = new Map<number, SegmentPlace>([
    [0, 'end'],
    [2, { ledgerId: 2n ** 60n + 1n, entryId: 7n }],
  ]);
  const CUTOVER: StoredCutover = {
    stage: 'fencing',
    marks: { source, destination: new Map() },
    rights: [{ topic: 'persistent://t/n/a', role: 'shop', actions: ['produce', 'consume'] }],
  };

  /** Each call of `connect` is a new process. */
  function cluster() {
    const broker = new ModelBroker();
    broker.create(STATE);
    const connect = () => {
      const state = new StateTopic({ client: broker.client(), topic: STATE, clock: systemClock });
      onTestFinished(() => state.close());
      return { state, records: new MoveRecords(state, store) };
    };
    return { broker, connect };
  }

  it('another process reads both records as they were written, also after compaction', async () => {
    const { broker, connect } = cluster();
    const { records } = connect();
    expect([await records.begun(), await records.cutover()]).toEqual([undefined, undefined]);
    await records.begin(BEGUN);
    await records.setCutover(CUTOVER);
    broker.compact(STATE);
    const other = connect().records;
    expect([await other.begun(), await other.cutover()]).toEqual([BEGUN, CUTOVER]);
  });

  it('an undone cut-over leaves the first record, and remove deletes both', async () => {
    const { records } = cluster().connect();
    await records.begin(BEGUN);
    await records.setCutover(CUTOVER);
    await records.setCutover(undefined);
    expect([await records.begun(), await records.cutover()]).toEqual([BEGUN, undefined]);
    await records.setCutover(CUTOVER);
    await records.remove();
    expect([await records.begun(), await records.cutover()]).toEqual([undefined, undefined]);
  });

  it('another process reads the record of the group, until remove deletes it', async () => {
    const { connect } = cluster();
    const [writer, reader] = [connect().records, connect().records];
    const group = { name: 't/n/*', phase: 'stopping', keepsClients: true } as const;
    await writer.setGroup(group);
    expect([await reader.group(), await reader.cutover()]).toEqual([group, undefined]);
    await writer.remove();
    expect(await reader.group()).toBeUndefined();
  });

  it('a listener is called for the record of another process, until it is removed', async () => {
    const { connect } = cluster();
    const [writer, reader] = [connect().records, connect().records];
    let calls = 0;
    const remove = reader.onChange(() => calls++);
    await writer.setCutover(CUTOVER);
    await reader.cutover();
    remove();
    await writer.setCutover({ ...CUTOVER, stage: 'done' });
    expect([(await reader.cutover())?.stage, calls]).toEqual(['done', 1]);
  });

  it.each([
    ['of a newer version', JSON.stringify({ version: 2, stage: 'done', source: {}, destination: {}, rights: [] })],
    ['with an unknown stage', JSON.stringify({ version: 1, stage: 'paused', source: {}, destination: {}, rights: [] })],
    ['that is no JSON', 'damaged'],
  ])('a record %s is refused, and not taken for a missing one', async (_, value) => {
    const { broker, connect } = cluster();
    await connect().records.setCutover(CUTOVER);
    const partitionKey = broker.keys(STATE).find((key) => key?.startsWith('move|'));
    const outer = { producerName: 'newer', sequenceId: 0n, publishTimeMs: 0, partitionKey };
    broker.append(STATE, joinBuffers(encodeMessage(Buffer.from(value), { outer, stamp: false })));
    await expect(connect().records.cutover()).rejects.toThrow('the record of a move');
  });
});

describe('hasOlderHistory', () => {
  const [CREATED, HOUR] = [1_700_000_000_000, 3_600_000];

  it.each([
    ['partitions that were created together', 900, 0, false],
    ['a slow creation, and messages after its end', 5_000, 5_001, false],
    ['a message from before the last partition', 5_000, 4_000, true],
    ['a message from long before the growth', HOUR, 10, true],
    ['a message from the minute in which producers find new partitions', HOUR, HOUR + 59_000, true],
    ['only messages from after that minute', HOUR, HOUR + 61_000, false],
    ['no messages', HOUR, Number.POSITIVE_INFINITY, false],
  ])('a topic counts as grown only if it keeps messages for fewer partitions: %s', (_, lastMs, oldestMs, expected) => {
    expect(hasOlderHistory(CREATED, CREATED + lastMs, CREATED + oldestMs)).toBe(expected);
  });

  it('a topic whose creation time is unknown does not count as grown', () => {
    expect(hasOlderHistory(0, CREATED, CREATED - HOUR)).toBe(false);
  });
});
