/** Two processes of Node, each with its own server. Each cluster is a peer of the other. */
import { openPostgresStore } from 'isthmus/replication/postgres';
import type { Stage } from '../race/stage.js';
import { readyLog } from './logs/ready-log.js';
import { NodeProcess } from './node-process.js';
import { nowMs, type OpenPair } from './pair.js';

/** The processes serve all trials of the stage, so that the warm-up lasts. */
export async function isthmusPair(stage: Stage, nodeFlags: readonly string[]): Promise<OpenPair> {
  const [eastNode, westNode] = [new NodeProcess(stage, nodeFlags), new NodeProcess(stage, nodeFlags)];
  const toEast = { peer: 'east', port: await stage.linkTo(await eastNode.call('listen')) };
  const toWest = { peer: 'west', port: await stage.linkTo(await westNode.call('listen')) };

  return async (east, west) => {
    const [eastStore, westStore] = await Promise.all([openPostgresStore(east.pool), openPostgresStore(west.pool)]);
    let startedAtMs = Number.NaN;
    return {
      east: readyLog(eastStore),
      west: readyLog(westStore),
      table: 'isthmus.runs',
      topicOfRow: '(SELECT topic FROM isthmus.logs WHERE id = NEW.log_id)',
      async prepare() {
        await Promise.all([eastNode.call('open', { url: east.url }), westNode.call('open', { url: west.url })]);
      },
      async start() {
        startedAtMs = nowMs();
        await Promise.all([westNode.call('start', 'west', toEast), eastNode.call('start', 'east', toWest)]);
      },
      hasBacklog: (messages) => westNode.call('untilStored', messages).then(() => true),
      startedAtMs: async () => startedAtMs,
      async stop() {
        await Promise.all([eastNode.call('close'), westNode.call('close')]);
      },
    };
  };
}
