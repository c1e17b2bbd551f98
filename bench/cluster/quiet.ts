/** The delay of a quiet topic beside 100 backlogs that fill the link. */
import { newStage } from '../../test/replication/cluster/stage.js';
import type { Row } from '../harness.js';
import { goalRow, longestDelayMs, timeUntil, topicNames } from './measures.js';

const BACKLOGS = topicNames(100);
const BATCH = 'x'.repeat(10_000);
const MESSAGES = 12;
/** The quiet topic has no loop after such a pause, so each message pays for a new one. */
const PAUSE_MS = 5_130;

async function rowsAt(megabits: number): Promise<Row[]> {
  const stage = newStage(['east', 'west']);
  const { east, west, time } = stage;
  const bytesPerMs = megabits * 125;
  const route = east.to('west');
  route.delayMs = 20;
  // The link carries one request after the other, so no small request overtakes a large one.
  let freeAtMs = 0;
  route.before = ({ header, batches }) => {
    const bytes = batches.reduce((sum, { length }) => sum + length, header.length);
    freeAtMs = Math.max(freeAtMs, time.nowMs) + bytes / bytesPerMs;
    return time.wait(Math.ceil(freeAtMs - time.nowMs));
  };
  for (const topic of ['quiet', ...BACKLOGS]) east.create(topic);
  east.start();
  await timeUntil(stage, () => east.replication.status().health === 'healthy');

  const capacityBytes = bytesPerMs * MESSAGES * PAUSE_MS;
  for (let bytes = 0; bytes < 1.5 * capacityBytes; bytes += BACKLOGS.length * BATCH.length) {
    for (const topic of BACKLOGS) east.produce(topic, BATCH);
  }
  for (let i = 0; i < MESSAGES; i++) {
    await stage.pass(PAUSE_MS);
    east.produce('quiet', `message ${i}`);
  }
  // The status of the sender counts a run of copies only when all its requests are answered.
  const storedBytes = BACKLOGS.reduce((sum, topic) => sum + west.store.batches(topic).length * BATCH.length, 0);
  await timeUntil(stage, () => west.store.batches('quiet').length === MESSAGES);
  east.stop();
  const load = `quiet topic, ${megabits} Mbit/s`;
  return [
    goalRow(`${load}: longest delay`, longestDelayMs(east, west, ['quiet']) * 1e6, 1e9),
    { ...goalRow(`${load}: backlogs stored`, storedBytes, capacityBytes, 'bytes'), against: 'capacity' },
  ];
}

export async function quietRows(): Promise<Row[]> {
  return [...(await rowsAt(100)), ...(await rowsAt(10))];
}
