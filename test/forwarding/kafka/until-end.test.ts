/** With `untilEnd`, `forwardTo` resolves only for a complete copy, and rejects at each other end. */
import type { KafkaForwardOptions, KafkaTopicOptions } from 'isthmus/adapters/kafka';
import { describe, expect, it, vi } from 'vitest';
import { endOf, nextEndStep } from '../../../src/forwarding/kafka/decide/end.js';
import { positionAt } from '../../../src/forwarding/kafka/decide/positions.js';
import { FakeLog } from './fake-log.js';
import { LOG } from './sample.js';
import { fail, MINUTE_MS, pass, Stage, wait } from './stage.js';

const UNTIL_END = { untilEnd: true };

describe('a copy with untilEnd resolves', () => {
  it.each<[string, number, (log: FakeLog) => unknown, Partial<KafkaTopicOptions>?]>([
    ['plain records', 120, () => undefined],
    ['a marker', 125, (log) => [log.append(5, 'transactional'), log.endTransaction('commit')]],
    ['aborted records', 120, (log) => [log.append(5, 'transactional'), log.endTransaction('abort')]],
    ['records that compaction has removed', 100, (log) => log.compact(100)],
    ['an election', 120, (log) => log.elect()],
    ['records of a later leader', 125, (log) => [log.elect(), log.append(5), log.elect()]],
    ['records that have all expired', 0, (log) => [log.elect(), log.append(5), log.expire(125)]],
    ['the offset of from', 0, () => undefined, { from: { 0: 120 } }],
    ['records before the time of from', 0, () => undefined, { from: new Date(1) }],
  ])('if one partition is empty, and the other ends with %s', async (_, count, prepare, options) => {
    const stage = new Stage(2);
    stage.log().append(120);
    prepare(stage.log());
    const copy = stage.copy(UNTIL_END, stage.open(options));
    await pass(5_000);
    expect([copy.outcome, stage.records.length]).toEqual(['resolved', count]);
    expect(copy.reports.filter(({ code }) => code !== 'skipped')).toEqual([]);
  });

  it('without onStatus, and again if the destination already has everything', async () => {
    const stage = new Stage();
    stage.log().append(10);
    for (let run = 0; run < 2; run++) {
      const copying = stage.open().topic.forwardTo(stage.destination, UNTIL_END);
      await pass(5_000);
      expect(await Promise.race([copying, 'running'])).toBeUndefined();
      expect(stage.records).toHaveLength(10);
    }
  });

  it('only after a transaction that was open at the start, with the records that came after it', async () => {
    const stage = new Stage();
    stage.log().append(5, 'transactional');
    stage.log().append(3);
    const copy = stage.copy(UNTIL_END);
    await pass(MINUTE_MS);
    expect(copy.outcome).toBe('running');
    stage.log().endTransaction('commit');
    stage.log().append(5, 'transactional');
    await pass(5_000);
    expect([copy.outcome, stage.records.length]).toEqual(['resolved', 8]);
  });

  it('while producers keep writing, and leaves no write under way', async () => {
    const stage = new Stage(2);
    stage.beforeWrite = (records, segmentId) => records.length > 0 && wait(segmentId === 0 ? 2_300 : 700);
    stage.log().append(200);
    const copy = stage.copy(UNTIL_END);
    for (let round = 0; round < 600 && copy.outcome === 'running'; round++) {
      for (const log of stage.logs) log.append(3);
      await pass(100);
    }
    expect([copy.outcome, stage.writesUnderWay]).toEqual(['resolved', 0]);
    expect(stage.records.filter(({ partition, offset }) => partition === 0 && offset < 200n)).toHaveLength(200);
    const stored = stage.records.length;
    await pass(MINUTE_MS);
    expect([stage.records.length, copy.reports]).toEqual([stored, []]);

    const next = stage.copy(UNTIL_END);
    await pass(MINUTE_MS);
    expect([next.outcome, stage.records.length]).toEqual(['resolved', stage.log(0).end + stage.log(1).end]);
  });

  it('only after a segment without new records has followed, so that their expiry stops no later copy', async () => {
    const stage = new Stage();
    stage.log().append(1);
    const { storeSpans } = stage.destination;
    const failing = vi.spyOn(stage.destination, 'storeSpans').mockImplementation(async (segmentId, offers, sources) => {
      const isIdleAdvance = offers.some((one) => one.records.length === 0 && !one.isQuestion && !one.isFirst);
      return isIdleAdvance ? fail('the database is busy') : storeSpans(segmentId, offers, sources);
    });
    const first = stage.copy(UNTIL_END);
    await pass(5_000);
    failing.mockRestore();
    await pass(20_000);
    stage.log().expire(1);
    const second = stage.copy(UNTIL_END);
    await pass(5_000);
    expect([first.outcome, second.outcome]).toEqual(['resolved', 'resolved']);
  });

  it('with a partition that was added after the opening, and does not wait for one that is added later', async () => {
    const stage = new Stage();
    const opened = stage.open();
    stage.logs.push(new FakeLog());
    stage.log(1).append(10, 'transactional');
    const copy = stage.copy(UNTIL_END, opened);
    await pass(5_000);
    stage.logs.push(new FakeLog());
    stage.log(2).append(10, 'transactional');
    await pass(MINUTE_MS);
    expect(copy.outcome).toBe('running');
    stage.log(1).endTransaction('commit');
    await pass(5_000);
    expect([copy.outcome, stage.records.length]).toEqual(['resolved', 10]);
  });

  it('only with the records that reuse stored offsets after an unclean election', async () => {
    const stage = new Stage();
    stage.log().append(100);
    stage.copy(UNTIL_END);
    await pass(5_000);
    stage.log().elect(60);
    stage.log().append(20, 'transactional');
    const copy = stage.copy(UNTIL_END);
    await pass(MINUTE_MS);
    expect(copy.outcome).toBe('running');
    stage.log().endTransaction('commit');
    await pass(5_000);
    expect([copy.outcome, stage.records.length]).toEqual(['resolved', 120]);
  });

  it('if an unclean election removes its last records', async () => {
    const stage = new Stage();
    stage.log().append(60);
    stage.log().append(40, 'transactional');
    const copy = stage.copy(UNTIL_END);
    await pass(5_000);
    stage.log().elect(60);
    await pass(MINUTE_MS);
    expect([copy.outcome, stage.records.length]).toEqual(['resolved', 60]);
  });

  it.each(['beforeRequest', 'beforeWrite'] as const)('after an outage at its start (%s fails)', async (hook) => {
    const stage = new Stage();
    stage.log().append(10);
    stage[hook] = () => fail('connect ECONNREFUSED');
    const copy = stage.copy(UNTIL_END);
    await pass(MINUTE_MS);
    expect([copy.outcome, copy.reports[0]?.code]).toEqual(['running', 'callFailed']);
    stage[hook] = () => undefined;
    await pass(20_000);
    expect([copy.outcome, stage.records.length]).toEqual(['resolved', 10]);
  });
});

it.each([
  ['starting', 'wait'],
  ['copying', 'confirm'],
] as const)('a partition whose window is at the end, and that is %s, leads to the step %s', (state, type) => {
  const status = { partition: 0, state, nextOffset: 100n, lag: undefined, stop: undefined };
  expect(nextEndStep([99n], [{ status, shard: { source: 'one', confirmed: 99n, stillMs: 0 } }]).type).toBe(type);
});

it('the end of a partition has the epoch of its last record, and never rises', async () => {
  expect(await endOf(LOG, undefined)).toBe(positionAt(5, 4_999n));
  expect(await endOf(LOG, positionAt(5, 3_999n))).toBe(positionAt(5, 3_999n));
});

describe('a copy with untilEnd rejects', () => {
  it('with the stop of one partition, after the writes under way, and starts no further write', async () => {
    const stage = new Stage(2);
    stage.log(1).append(10);
    const release = stage.blockWrites((records, segmentId) => records.length > 0 && segmentId === 0);
    const copy = stage.copy(UNTIL_END, stage.open({ from: { 0: 5 } }));
    await pass(5_000);
    const stored = stage.records.length;
    stage.log(1).append(10);
    await pass(5_000);
    expect([copy.outcome, stage.records.length]).toEqual(['running', stored]);
    release();
    await pass(1_000);
    expect(copy.outcome).toMatchObject({ code: 'ahead', partition: 0 });
    expect(stage.writesUnderWay).toBe(0);
  });

  it('if Kafka has lost records that the destination has', async () => {
    const stage = new Stage();
    stage.log().append(100);
    stage.copy(UNTIL_END);
    await pass(5_000);
    stage.logs = [new FakeLog()];
    stage.log().append(50);
    const copy = stage.copy(UNTIL_END);
    await pass(MINUTE_MS);
    expect(copy.outcome).toMatchObject({ code: 'ahead' });
  });

  it('if records expire before they are stored', async () => {
    const stage = new Stage();
    stage.log().append(10);
    stage.log().expire(5);
    const copy = stage.copy(UNTIL_END, stage.open({ from: { 0: 2 } }));
    await pass(5_000);
    expect(copy.outcome).toMatchObject({ code: 'trimmed' });
  });

  it('if the topic is recreated, and retries while it is missing', async () => {
    const stage = new Stage();
    stage.log().append(10, 'transactional');
    const copy = stage.copy(UNTIL_END);
    await pass(5_000);
    stage.logs = [];
    await pass(MINUTE_MS);
    expect([copy.outcome, copy.status[0]?.failure?.message]).toEqual(['running', expect.stringMatching(/not exist/)]);
    stage.topicId = stage.topicId.replace('0a', 'ff');
    stage.logs = [new FakeLog()];
    stage.log().append(20);
    await pass(20_000);
    expect(copy.outcome).toMatchObject({ code: 'recreated', message: expect.stringContaining('cannot reach its end') });
  });

  it.each(['before', 'during'])('with the reason of a signal that aborts %s a hung write', async (when) => {
    const stage = new Stage();
    stage.log().append(10);
    stage.blockWrites();
    const stop = new AbortController();
    if (when === 'before') stop.abort('timeout');
    const copy = stage.copy({ untilEnd: true, signal: stop.signal });
    await pass(5_000);
    stop.abort('timeout');
    await pass(1_000);
    expect(copy.outcome).toBe('timeout');
  });

  it('if the topic is closed while the copy waits for a hung write, which is reported', async () => {
    const stage = new Stage(2);
    stage.log().append(10);
    const copy = stage.copy(UNTIL_END, stage.open({ from: { 1: 5 } }));
    stage.blockWrites();
    await pass(2 * MINUTE_MS);
    expect(copy.reports.map(({ code }) => code)).toContain('callOverdue');
    void copy.close();
    await pass(1_000);
    expect(copy.outcome).toMatchObject({ code: 'invalidOperation', message: expect.stringContaining('was closed') });
  });

  it('with the error of onStatus', async () => {
    const copy = new Stage().copy({ untilEnd: true, onStatus: () => fail('a bug') });
    await pass(5_000);
    expect(copy.outcome).toMatchObject({ message: 'a bug' });
  });

  it.each([
    [true, { group: 'billing' }, 'untilEnd is true: the topic must then have no group'],
    ['yes', {}, 'untilEnd is "yes": must be true or false'],
  ])('before anything changes, if untilEnd is %j and the topic has %j', async (untilEnd, options, text) => {
    const stage = new Stage();
    const copy = stage.copy({ untilEnd } as KafkaForwardOptions, stage.open(options));
    await pass(5_000);
    expect(copy.outcome).toMatchObject({ code: 'invalidArgument', message: expect.stringContaining(text) });
    expect(stage.segments.map(({ size }) => size)).toEqual([0, 0]);
  });
});
