/** What can happen to the services without a loss. Each episode begins and ends with all records stored. */
import type { ForwardingReport } from 'isthmus/forwarding';
import { evenCuts, KEYS } from '../stage.js';
import type { Judge } from './judge.js';
import type { Services } from './services.js';

/** Returns the codes of the reports for which it has given a cause. */
export type Episode = (services: Services, judge: Judge) => Promise<ForwardingReport['code'][]>;

/** The number of rows that have about three times `maxBytesInFlight`. */
const backlogOf = ({ limits }: Services) => Math.ceil(limits.maxBytesInFlight / 160);

const refuse = (why: string) => {
  throw new Error(why);
};

async function produceFor({ stage }: Services, seconds: number, rowsPerSecond: number) {
  for (let second = 0; second < seconds; second++) {
    stage.topic.produce(rowsPerSecond);
    await stage.pass(1_000);
  }
}

export const EPISODES: Readonly<Record<string, Episode>> = {
  async 'occasional failures'(services, judge) {
    const { time } = services.stage;
    const rereads = services.rereads;
    let nextAtMs = 0;
    services.storeTrouble = () => {
      if (time.nowMs < nextAtMs) return;
      nextAtMs = time.nowMs + 1_000;
      refuse('try again');
    };
    await produceFor(services, 5, 30);
    await judge.awaitRecords();
    judge.demand(services.rereads === rereads, 'back-off: one failed write makes a shard read again');
    return ['callFailed'];
  },

  async throttling(services, judge) {
    const { time, topic } = services.stage;
    const calls = new Map<string, number>();
    const count = (name: string) => {
      const key = `${name} ${Math.floor(time.nowMs / 1_000)}`;
      calls.set(key, (calls.get(key) ?? 0) + 1);
      return (calls.get(key) ?? 0) > 5 ? refuse('too many requests') : undefined;
    };
    services.storeTrouble = (segmentId) => count(`${segmentId}`);
    services.readTrouble = ({ source }) => count(source);
    topic.produce(200);
    await judge.awaitRecords();
    return ['callFailed'];
  },

  async 'a full disk'(services, judge) {
    const calls: number[] = [];
    services.storeTrouble = (segmentId, offers) => {
      calls.push(segmentId);
      if (offers.some(({ after, upTo, isQuestion }) => !isQuestion && after !== upTo)) refuse('the disk is full');
    };
    await produceFor(services, 10, 30);
    calls.length = 0;
    await produceFor(services, 20, 5);
    // A segment that is down gets two calls after each pause of 2.5 to 5 s, which makes up to 16.
    const most = Math.max(...calls.map((id) => calls.filter((other) => other === id).length));
    judge.demand(most <= 3 * 16, `back-off: a full disk gets ${most} calls in 20 s`);
    return ['callFailed'];
  },

  async 'rejected records'(services, judge) {
    const { topic, pass } = services.stage;
    const healthy = topic.logs.filter(() => services.random() < 0.25);
    services.storeTrouble = (_, offers) => {
      const writes = offers.filter(({ records }) => records.length > 0);
      if (writes.some(({ source }) => !healthy.some((log) => log.source === source))) refuse('an invalid record');
    };
    for (let round = 0; round < 4; round++) {
      topic.produce(KEYS.length);
      await pass(4_000);
      judge.demand(judge.missing(healthy).length === 0, 'isolation: rejected records delay a healthy shard');
    }
    return ['callFailed'];
  },

  async 'a sick segment'(services, judge) {
    const { time, topic, pass } = services.stage;
    const sick = services.segmentOf(services.pick(KEYS));
    const kind = services.pick(['slow', 'hung', 'down'] as const);
    const isLong = kind === 'hung' && services.random() < 0.3;
    const recovery = time.wait(isLong ? 75_000 : 20_000);
    services.storeTrouble = (segmentId) => {
      if (segmentId !== sick) return undefined;
      return kind === 'down' ? refuse('no connection') : kind === 'slow' ? time.wait(4_000) : recovery;
    };
    const spared = topic.logs.filter(() => services.random() < 0.5);
    const isSpared = (key: number) => spared.includes(topic.logOf(key));
    topic.produceKeys(
      backlogOf(services),
      KEYS.filter((key) => !isSpared(key)),
    );
    await pass(14_000);
    topic.produceKeys(
      100,
      KEYS.filter((key) => isSpared(key) && services.segmentOf(key) !== sick),
    );
    await pass(5_000);
    judge.demand(
      judge.missing(spared).length === 0,
      `isolation: a ${kind} segment delays a shard without records for it`,
    );
    if (!isLong) {
      await time.run(recovery);
      return kind === 'down' ? ['callFailed'] : [];
    }
    await pass(55_000);
    for (const log of topic.logs) {
      const isBlocked = judge.missing([log]).length > 0;
      judge.demand(
        judge.hasHeard('stalled', log) === isBlocked,
        `reports: ${log.source} is blocked without stalled, or the reverse`,
      );
    }
    await time.run(recovery);
    return ['callOverdue', 'stalled'];
  },

  async 'a paused source'(services) {
    const { time, topic, pass } = services.stage;
    topic.produce(backlogOf(services));
    await pass(services.below(1_100));
    const end = time.wait(8_000);
    services.readTrouble = () => end;
    await pass(7_000);
    services.storeTrouble = () => time.wait(1_000);
    await pass(3_000);
    return [];
  },

  async 'one key, a crash and retention'(services, judge) {
    const { topic, pass } = services.stage;
    const key = services.pick(KEYS);
    topic.produceKeys(10, [key]);
    await judge.awaitRecords();
    await pass(services.has.saveCursor ? 1_300 : 500);
    const { source, rows } = topic.logOf(key);
    const hasFollowed = services.cursors.get(source) === BigInt(rows.length - 1);
    judge.demand(hasFollowed || !services.has.saveCursor, 'cursor: an idle segment holds it back');
    services.crash();
    for (const log of topic.logs) log.first = log.rows.length;
    services.start();
    await produceFor(services, 2, 20);
    judge.demand(!judge.hasHeard('trimmed', topic.logOf(key)), 'cursor: a shard stops although nothing is lost');
    return [];
  },

  async 'the restore of one segment'(services, judge) {
    const { store, topic, time, pass } = services.stage;
    const restore = store.backUp();
    const lengths = topic.logs.map(({ rows }) => rows.length);
    topic.produce(1 + services.below(60));
    await judge.awaitRest();
    restore(services.segmentOf(services.pick(KEYS)));
    const harmed = topic.logs.filter((log) => judge.missing([log]).length > 0);
    const untouched = topic.logs.filter(({ rows }, i) => rows.length === lengths[i]);
    const outageMs = services.pick([0, 6_000]);
    judge.restoredAtMs = time.nowMs + outageMs;
    services.storeTrouble = () => (time.nowMs < judge.restoredAtMs ? refuse('a failover') : undefined);
    topic.produce(services.below(30));
    await pass(outageMs + 6_000);
    await judge.awaitRest();
    for (const log of harmed)
      judge.demand(judge.hasHeard('restored', log), `reports: ${log.source} heals a restore in silence`);
    for (const log of untouched)
      judge.demand(!judge.hasHeard('restored', log), `reports: ${log.source} has lost nothing`);
    return outageMs > 0 ? ['restored', 'callFailed'] : ['restored'];
  },

  async 'a backlog, with splits and merges of the store'(services) {
    const { store, topic, pass } = services.stage;
    topic.produce(300);
    await pass(services.below(1_200));
    if (store.partitions === undefined) store.change(evenCuts(services.pick([1, 2, 4])));
    services.forgetReads();
    // An idle shard learns of the change at the next check.
    await pass(6_000);
    return [];
  },
};
