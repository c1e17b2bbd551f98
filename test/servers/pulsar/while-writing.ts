/** For tests that change the layout of a topic under load. */
import { write } from './scenario.js';
import { expectOk, type Side } from './stage.js';

/** Writes on some clusters before, during and after a step. Returns the records of the messages, and their number. */
export async function whileWriting(sides: readonly Side[], topic: string, step: () => Promise<void>) {
  let isDone = false;
  const writing = sides.map(async (side) => {
    const tallies: string[] = [];
    for (let seed = 1, isLast = false; !isLast; seed++) {
      isLast = isDone;
      tallies.push(await write(side, topic, { count: 300, seed, ratePerSecond: 100, batchDelayMs: 50 }));
    }
    return tallies;
  });
  const stepping = step().finally(() => {
    isDone = true;
  });
  const [rounds] = await Promise.all([Promise.all(writing), stepping]);
  return { written: [...new Set(rounds.flat())], count: 300 * rounds.flat().length };
}

export const activeOn = async ({ admin }: Side, topic: string) => expectOk(await admin.scalableLayout(topic)).active;
