/** One loop between services with limits: a few random episodes, and at last a loss by retention, which must not pass in silence. */
import { KEYS, type Log } from '../stage.js';
import { EPISODES } from './episodes.js';
import { Judge, STATUS_DELAY_MS } from './judge.js';
import { Services } from './services.js';

/** Returns what has gone wrong. */
export async function runServiceWorld(seed: number): Promise<string[]> {
  const services = new Services(seed);
  const judge = new Judge(services);
  const restoreEmpty = services.stage.store.backUp();
  services.stage.topic.produce(KEYS.length);
  services.start();
  await judge.awaitRest();
  judge.endEpisode([]);
  for (let count = 0; count < 3 && judge.problems.size === 0; count++) {
    const [name, episode] = services.pick(Object.entries(EPISODES));
    judge.episode = name;
    const causes = await episode(services, judge);
    services.storeTrouble = undefined;
    services.readTrouble = undefined;
    await judge.awaitRest();
    judge.endEpisode(causes);
  }
  if (judge.problems.size === 0) await loseRecords(services, judge, restoreEmpty);
  services.crash();
  return [...judge.problems];
}

async function loseRecords(services: Services, judge: Judge, restoreEmpty: (segmentId?: number) => void) {
  const { topic, time, pass, store } = services.stage;
  const kind = services.pick([
    'unread records expire',
    'a waiting child expires',
    'an empty store',
    'an empty segment',
  ]);
  const isRestarted = services.random() < 0.5;
  judge.episode = isRestarted ? `${kind}, and a restart` : kind;
  let expiring = [topic.logOf(services.pick(KEYS))];
  if (kind === 'an empty store' || kind === 'an empty segment') {
    restoreEmpty(kind === 'an empty store' ? undefined : services.segmentOf(services.pick(KEYS)));
    judge.restoredAtMs = time.nowMs;
  } else {
    const end = time.wait(4_000);
    services.readTrouble = () => end;
    if (kind === 'a waiting child expires' && topic.logs[0]?.sourcePartitions === undefined) {
      topic.change([]);
      expiring = topic.logs.slice(-1);
    }
    topic.produce(KEYS.length);
    await pass(3_000);
  }
  for (const log of expiring) log.first = Math.max(log.first, log.rows.length - 1);
  // A new process can take a shard for new, unless some window is elsewhere than just before its first record.
  const looksNew = ({ source, first }: Log) =>
    store.data.segments.every(({ windows }) => windows.get(source)?.floors.includes(`"${first - 1}"`) ?? true);
  const mayBeSkipped = isRestarted ? topic.logs.filter(looksNew) : [];
  if (isRestarted) {
    services.crash();
    services.start();
  }
  await pass(STATUS_DELAY_MS);
  topic.produce(KEYS.length);
  await pass(STATUS_DELAY_MS);
  for (const log of topic.logs) judgeLoss(services, judge, log, mayBeSkipped.includes(log));
  judge.endEpisode(
    kind.startsWith('an empty') ? ['trimmed', 'skipped', 'restored', 'unknownSource'] : ['trimmed', 'skipped'],
  );
}

function judgeLoss({ stage, status, has }: Services, judge: Judge, log: Log, mayBeSkipped: boolean) {
  const { source } = log;
  const { stop, last } = status.find((one) => one.source === source) ?? {};
  const skipped = stage.reports.find((report) => report.code === 'skipped' && report.source === source);
  const unreported = judge.missing([log]).filter(({ position }) => position > (skipped?.upTo ?? -1n));
  judge.demand(
    unreported.length === 0 || stop !== undefined,
    `records: ${source} lacks ${unreported.length} in silence`,
  );
  judge.demand(skipped === undefined || mayBeSkipped, `records: ${source} skips records that it knows to be needed`);
  const hasCause = stop?.code === 'trimmed' ? (stop.after ?? log.first) < log.first - 1 : has.saveCursor;
  judge.demand(stop === undefined || hasCause, `reports: no cause for ${stop?.message}`);
  judge.demand(
    !has.lastPosition || last === BigInt(log.rows.length - 1),
    `status: the end of ${source} is frozen or unknown`,
  );
}
