/** Copies the data of a standalone broker, and puts it back: the cluster then forgets all that it has confirmed in between. */
import { execFile } from 'node:child_process';
import { rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { Broker as AnyBroker } from '../real-brokers/brokers.js';

type Broker = Pick<AnyBroker, 'name' | 'logFile' | 'stop' | 'kill' | 'restart'>;

function foldersOf({ name, logFile }: Broker): readonly string[] {
  return ['bookkeeper', 'metadata'].map((kind) => join(dirname(logFile), `${name}-${kind}`));
}

/** Stops the broker, copies its data, and starts it again. */
export async function backUp(broker: Broker): Promise<void> {
  await broker.stop();
  for (const folder of foldersOf(broker)) {
    await rm(`${folder}.backup`, { recursive: true, force: true });
    await promisify(execFile)('cp', ['-R', folder, `${folder}.backup`]);
  }
  await broker.restart();
}

/** Kills the broker, replaces its data by the last backup, and starts it again. */
export async function restore(broker: Broker): Promise<void> {
  await broker.kill();
  for (const folder of foldersOf(broker)) {
    await rm(folder, { recursive: true, force: true });
    await rename(`${folder}.backup`, folder);
  }
  await broker.restart();
}
