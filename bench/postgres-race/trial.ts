/** Runs one row once for one contender, in new databases. */
import type { Stage } from '../race/stage.js';
import { until } from '../race/until.js';
import { check, fill } from './messages.js';
import { nowMs, type OpenPair } from './pair.js';
import type { Row } from './rows.js';
import type { Server } from './server.js';
import { startSteadyWriter } from './steady.js';

export interface Result {
  /** The time for the backlog, or the delay of each steady write. */
  readonly times: readonly number[];
  /** Of both servers and of the processes of Node, without the producer. */
  readonly cpuMs: number;
  readonly nodeCpuMs: number;
}

/** So many times the steady writes go before them. They open connections, and let the work for the backlog end. */
const LEAD_IN = 2;

export async function runTrial(
  stage: Stage,
  [eastServer, westServer]: readonly [Server, Server],
  open: OpenPair,
  { load, steadyWrites }: Row,
): Promise<Result> {
  async function measure(work: () => Promise<readonly number[]>): Promise<Result> {
    const read = () => Promise.all([stage.cpuMs(), eastServer.cpuMs(), westServer.cpuMs()]);
    const before = await read();
    const times = await work();
    const [node = 0, east = 0, west = 0] = (await read()).map((ms, i) => ms - (before[i] ?? 0));
    return { times, cpuMs: node + east + west, nodeCpuMs: node };
  }

  const [east, west] = await Promise.all([eastServer.createDatabase(), westServer.createDatabase()]);
  const pair = await open(east, west);
  const messages = load.topics * load.messages;
  await fill(pair.east, load);
  await east.pool.query('ANALYZE');
  await pair.prepare();
  stage.touchFreeMemory(2 * messages * load.messageBytes);

  let result = await measure(async () => {
    await pair.start();
    await until('west has the backlog', () => pair.hasBacklog(messages));
    const endedAtMs = nowMs();
    return [endedAtMs - (await pair.startedAtMs())];
  });
  const writer = steadyWrites > 0 ? await startSteadyWriter(pair, west, load) : undefined;
  if (writer !== undefined) {
    await writer.write(Math.ceil(LEAD_IN * steadyWrites));
    result = await measure(() => writer.write(steadyWrites));
    writer.close();
  }

  await pair.stop();
  await check(pair.west, load, writer?.countOf);
  await Promise.all([pair.east.close(), pair.west.close()]);
  await Promise.all([east.drop(), west.drop()]);
  return result;
}
