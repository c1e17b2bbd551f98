/** Tests that deleting a replication link is refused while the link has unsent records. */
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  type Backlogs,
  createRemoteSender,
  type UnshippedAnswer,
  type UnshippedRequest,
} from '../../../src/https-sender/index.js';
import type { ClusterMembers, MemberQuestion } from '../../../src/https-sender/ports/index.js';
import { systemClock } from '../../../src/platform/index.js';
import { until } from '../../support/until.js';
import { KEYS, Stage, type StageOptions } from './stage.js';

const PARENT = { parent: 'orders' };
const NOTHING = { lagMessages: 0, lagComplete: true, notAnswering: [], backlogOverScanLimit: [] };
const EMPTY = { records: 0, isCapped: false };

/** Starts a sender with a three-partition source topic and a clock that the test can advance. */
async function staged(options: StageOptions = {}) {
  let shiftMs = 0;
  const clock = { ...systemClock, now: () => Date.now() + shiftMs };
  const stage = await Stage.start({ ...options, ports: { clock, ...options.ports } });
  const later = (request: UnshippedRequest): Promise<UnshippedAnswer> => {
    shiftMs += 10_000;
    return stage.sender.checkUnshipped(request);
  };
  const own = (...partitions: number[]) => {
    for (const partition of partitions) stage.sender.takePartition('orders', partition);
  };
  return { stage, later, own };
}

const running = (stage: Stage, cursors: number) =>
  until(() => stage.sender.status().links.flatMap((link) => link.partitions).length === cursors);

describe('a delete in a cluster of one node', () => {
  it('deleting a replication link requires that no records are unsent, and this is checked at most once in 10 s', async () => {
    const { stage, later, own } = await staged();
    stage.target.respond = ({ messages }, handle) => (messages === undefined ? handle() : undefined);
    stage.parents.append(0, 'a=1', 'a=2');
    stage.link();
    await running(stage, 1);
    const short = { ...NOTHING, lagMessages: 2, lagComplete: false };
    expect(await stage.sender.checkUnshipped(PARENT)).toMatchObject({ status: 409, count: short });
    expect(await stage.sender.checkUnshipped(PARENT)).toMatchObject({ type: 'refused', status: 429 });
    own(1, 2);
    await running(stage, 3);
    const left = { ...NOTHING, lagMessages: 2 };
    expect(await later(PARENT)).toMatchObject({ type: 'refused', status: 409, count: left });
    stage.target.respond = undefined;
    await until(() => stage.cursors.offsets.get('copy/1/0') === 2);
    expect(await later(PARENT)).toEqual({
      type: 'done',
      status: 200,
      count: { ...NOTHING, dispatchBacklog: { local: 0 } },
    });
  });

  it('a replication link without unsent records can be deleted while another one lags', async () => {
    const { stage, later, own } = await staged();
    own(1, 2);
    stage.parents.append(0, 'a=1');
    stage.link();
    stage.link({ child: 'slow', topic: 'slow', paused: true });
    await running(stage, 6);
    await until(() => stage.cursors.offsets.get('copy/1/0') === 1);
    expect(await later({ ...PARENT, child: 'copy' })).toMatchObject({ type: 'done' });
    expect(await later({ ...PARENT, child: 'slow' })).toMatchObject({ status: 409, count: { lagMessages: 1 } });
    expect(await later(PARENT)).toMatchObject({ status: 409, count: { lagMessages: 1, lagComplete: true } });
    expect(await later({ ...PARENT, child: 'nothing' })).toMatchObject({ status: 404 });
    expect(await later({ parent: 'plain' })).toMatchObject({ type: 'done', count: { dispatchBacklog: {} } });
    await expect(later({ parent: '../orders' })).rejects.toMatchObject({ code: 'invalidArgument' });
  });

  it('the check for unsent records returns 503 if the registry of replication links cannot be read, and can be retried immediately', async () => {
    const { stage } = await staged();
    const { read } = stage.metadata;
    stage.metadata.read = () => Promise.reject(new Error('no leader'));
    const answer = await stage.sender.checkUnshipped(PARENT);
    expect(answer).toMatchObject({ status: 503, reason: 'the unshipped records could not be counted: no leader' });
    stage.metadata.read = read;
    expect(await stage.sender.checkUnshipped(PARENT)).toMatchObject({ type: 'done' });
  });

  it('a query for unsent records that arrives during a count waits for a fresh count instead of using the one in progress', async () => {
    const ends: ((records: number) => void)[] = [];
    const scan: Backlogs['scan'] = () =>
      new Promise((resolve) => ends.push((records) => resolve({ records, isCapped: false })));
    const { stage } = await staged({ ports: { backlogs: { scan } } });
    stage.link();
    const backlog = async () => (await stage.sender.checkUnshipped(PARENT)) as { count?: object };
    const first = backlog();
    await until(() => ends.length === 1);
    const others = [backlog(), backlog()];
    ends[0]?.(7);
    expect(await first).toMatchObject({ count: { dispatchBacklog: { local: 7 } } });
    await until(() => ends.length === 2);
    ends[1]?.(8);
    for (const other of others) expect(await other).toMatchObject({ count: { dispatchBacklog: { local: 8 } } });
    expect(ends).toHaveLength(2);
  });
});

const membersWith = (ask: ClusterMembers['ask']): ClusterMembers => ({
  names: () => ['local', 'second'],
  releases: async () => [],
  ask,
});

describe('a delete in a cluster of two nodes', () => {
  /** Starts a two-node cluster in which the second node owns the third partition of the source topic. */
  async function pair() {
    const asked: string[] = [];
    let answer: (question: MemberQuestion) => unknown = () => undefined;
    const members = membersWith(async (_, question) => {
      asked.push(question.type);
      return answer(question);
    });
    const scan = async () => {
      asked.push('scan');
      return EMPTY;
    };
    const { stage, later, own } = await staged({ ports: { members, backlogs: { scan } } });
    const { metadata: registry, parents, cursors, guard } = stage;
    const other = createRemoteSender({ registry, parents, cursors }, { keys: KEYS, guard, node: 'second' });
    onTestFinished(() => other.stop());
    other.start();
    other.takePartition('orders', 2);
    own(1);
    answer = other.answer;
    stage.link();
    await running(stage, 2);
    await until(() => other.status().links.flatMap((link) => link.partitions).length === 1);
    const answerAs = (change: { readonly [type in MemberQuestion['type']]?: () => unknown }) => {
      answer = (question) => (change[question.type] ?? (() => other.answer(question)))();
    };
    return { stage, later, asked, answerAs };
  }

  it('uncommitted records are counted before committed unsent ones, so that a record committed in between is not missed', async () => {
    const { later, asked } = await pair();
    expect(await later(PARENT)).toMatchObject({ type: 'done', count: { dispatchBacklog: { local: 0, second: 0 } } });
    expect([asked.slice(0, 2).sort(), asked.slice(2)]).toEqual([['backlog', 'scan'], ['lags']]);
  });

  it('deleting a replication link is refused if one node has a backlog, cannot count it completely, or does not answer', async () => {
    const { later, answerAs } = await pair();
    answerAs({ backlog: () => ({ records: 5, isCapped: false }) });
    expect(await later(PARENT)).toMatchObject({ status: 409, count: { dispatchBacklog: { local: 0, second: 5 } } });
    answerAs({ backlog: () => ({ records: 0, isCapped: true }) });
    expect(await later(PARENT)).toMatchObject({ status: 409, count: { backlogOverScanLimit: ['second'] } });
    answerAs({ backlog: () => EMPTY, lags: () => Promise.reject(new Error('no route')) });
    const silent = { notAnswering: ['second'], lagComplete: false };
    expect(await later(PARENT)).toMatchObject({ status: 409, count: silent });
  });

  it('a node that never answers is reported as not answering after one timeout', async () => {
    const members = membersWith(() => new Promise(() => undefined));
    const clock = { ...systemClock, sleep: (ms: number, signal: AbortSignal) => systemClock.sleep(ms / 100, signal) };
    const { stage } = await staged({ ports: { members, clock } });
    stage.link();
    await running(stage, 1);
    const count = { notAnswering: ['second'], dispatchBacklog: { local: 0 } };
    expect(await stage.sender.checkUnshipped(PARENT)).toMatchObject({ status: 409, count });
  });

  it('counting a backlog stops after 1,000,000 records or 12 s, and an incomplete count prevents deleting the replication link', async () => {
    const asked: object[] = [];
    const scan: Backlogs['scan'] = (_, limits) => {
      asked.push(limits);
      return new Promise(() => undefined);
    };
    const waits: number[] = [];
    const sleep = (ms: number, signal: AbortSignal) => {
      waits.push(ms);
      return systemClock.sleep(ms / 100, signal);
    };
    const { stage, own } = await staged({ ports: { backlogs: { scan }, clock: { ...systemClock, sleep } } });
    own(1, 2);
    stage.link();
    await running(stage, 3);
    const count = { ...NOTHING, backlogOverScanLimit: ['local'] };
    expect(await stage.sender.checkUnshipped(PARENT)).toMatchObject({ status: 409, count });
    expect([asked, waits.includes(12_000)]).toEqual([[{ records: 1_000_000, ms: 12_000 }], true]);
  });
});
