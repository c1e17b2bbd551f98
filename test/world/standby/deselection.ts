/** The operator takes the subscription out of the file, and leaves its mirrors. The application goes on, and the standbys get a quota. */
import type { SupervisorStatus } from '../../../src/index.js';
import { BILLING } from '../plan/mix.js';
import { messagesOn, partitionsOf } from './disks.js';
import { NOTICE_MS } from './judge-harm.js';
import { isKeptByPulsar, mirrorsIn } from './last-act/judge-mirrors.js';
import type { Deselection } from './last-act/plan.js';
import type { SubscriptionRecord } from './record.js';
import type { World } from './world.js';

const SECONDS = 100;
/** A new process has become the leader and read the topics by then. */
const REPORT_SECONDS = 45;

/**
 * Each mirror must stay. Unless Pulsar keeps it current, it must be reported, and one that isthmus has created must block no producer with
 * messages that are processed.
 */
export async function deselect(
  world: World,
  how: Deselection,
  tick: () => Promise<readonly SupervisorStatus[]>,
): Promise<void> {
  const { product, mix } = world;
  const mirrors = mirrorsIn(world, await tick(), BILLING);
  const backlogQuota = { limitSize: 3_000, limitTime: -1, policy: 'producer_exception' };
  for (const broker of world.brokers.slice(1)) world.setPolicies(broker, { backlogQuota });
  product.deselection = how;
  for (const program of world.programs) {
    if (how === 'removed') program.restart('stopped', 1_000);
    else program.reload();
  }
  for (const application of world.applications) application.produce(SECONDS * 1_000);
  const freeAt = new Map<SubscriptionRecord, number>();
  for (let second = 0; second < SECONDS && world.violations.size === 0; second++) {
    const problems = (await tick()).flatMap((status) => status.problems);
    for (const record of second < REPORT_SECONDS ? [] : mirrors) {
      const { topic, broker } = record;
      const what = `the mirror of ${topic} on ${broker.name}, which is ${how} in the file`;
      if (isKeptByPulsar(world)) {
        if (partitionsOf(broker, topic).some(({ subscriptions }) => !subscriptions.has(BILLING)))
          world.report('harm: message', `isthmus has deleted ${what}`);
        continue;
      }
      if (
        problems.some(
          ({ code, place }) => code === 'mirrorNotSelected' && place.topic === topic && place.to === broker.name,
        )
      )
        world.count('deselection:reported');
      else world.report('truth: green', `no problem names ${what}`);
      if (!record.isOurs || mix.processes.some((name) => product.activeOf(name) === broker.name)) continue;
      world.count('deselection:guarded');
      if (!blocksWithProcessed(record)) freeAt.set(record, second);
      if ((second - (freeAt.get(record) ?? REPORT_SECONDS)) * 1_000 > NOTICE_MS.backlog)
        world.report('harm: producers', `a quota is filled by ${what}`);
    }
  }
}

function blocksWithProcessed({ broker, topic, others }: SubscriptionRecord): boolean {
  return partitionsOf(broker, topic).some(({ isOverQuota, quotas }, id) => {
    if (!isOverQuota || quotas.slowest?.name !== BILLING) return false;
    const first = messagesOn(broker, topic, BILLING).find(({ isOpen, partition }) => isOpen && partition === id);
    return others.some(({ processed }) => first?.entry.payloads.every((payload) => processed.has(payload)));
  });
}
