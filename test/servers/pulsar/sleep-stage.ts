/** A namespace whose topics sleep, and the processes that divide it. */
import { randomUUID } from 'node:crypto';
import { onTestFinished } from 'vitest';
import { ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import { ConcurrencyLimit } from '../../../src/platform/index.js';
import { expectOk, type Stage } from './stage.js';

export async function sleepingNamespace(stage: Stage, count: number) {
  const namespace = `public/sleep-${randomUUID().slice(0, 8)}`;
  for (const { admin } of stage.sides) expectOk(await admin.createNamespace(namespace));
  const turns = new ConcurrencyLimit(8);
  const topics = await Promise.all(
    Array.from({ length: count }, (_, i) => turns.run(() => stage.topic(`t${i}`, 1, namespace))),
  );
  /** The topics of an `installed` release do not sleep. */
  const start = async (name: string, installed?: string) => {
    const process = await ReplicatorProcess.start({
      ...{ name, clusters: stage.sides.map(({ broker }) => broker), topics: [`${namespace}/*`] },
      more: { stateNamespace: `${namespace}-state`, ...(installed === undefined && { sleepAfterSeconds: 1 }) },
      ...(installed && { installed }),
    });
    onTestFinished(async () => void (await process.stop()));
    return process;
  };
  return { namespace, topics, start };
}

/** Waits until so many topics sleep, are up to date in both directions since the time `sinceMs`, and there is no problem. */
export function untilAsleep(process: ReplicatorProcess, count: number, sinceMs = 0) {
  return process.until(
    `${count} topics sleep`,
    ({ topics, lags = [], problems }) =>
      problems?.length === 0 &&
      topics.length === count &&
      topics.every(({ isAsleep }) => isAsleep) &&
      lags.filter(({ state, completeBeforeMs = 0 }) => state === 'upToDate' && completeBeforeMs >= sinceMs).length ===
        2 * count,
    180_000,
  );
}
