/** The input of every command, and functions that open its configuration and its clusters. */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { MemoryBudget } from '../../supervisor/core/replication/index.js';
import type { Call } from './arguments.js';
import { type Config, ConfigError, loadConfig } from './config/index.js';
import { ConfiguredCluster } from './configured-cluster.js';
import type { Print } from './output.js';
import type { Terminal } from './terminal.js';

export interface Invocation {
  readonly call: Call;
  readonly print: Print;
  readonly terminal: Terminal;
  /** Starts to listen for signals. Resolves when the user ends the program. */
  readonly stopped: () => Promise<void>;
}

export function readConfig({ call: { config: file, command, suggest }, print }: Invocation): Config {
  if (!existsSync(file)) throw new ConfigError([`${file} does not exist. To write one: ${suggest(['init'])}`]);
  const config = loadConfig(file, undefined, command === 'run');
  for (const hint of config.hints ?? []) print.error(`${file}: ${hint}`);
  return config;
}

/** Creates an object for each configured cluster. Reads the files that the configuration names, but does not connect yet. */
export function openClusters(config: Config): ReadonlyMap<string, ConfiguredCluster> {
  try {
    const clusters = Array.from(config.clusters, ([name, one]) => new ConfiguredCluster(name, one, config));
    for (const cluster of clusters) cluster.keepApartFrom(clusters);
    return new Map(clusters.map((cluster) => [cluster.name, cluster]));
  } catch (error) {
    throw new ConfigError([String(error)]);
  }
}

/** Does the work of a command on the configured clusters, and closes them. */
export async function withClusters<T>(
  invocation: Invocation,
  work: (config: Config, clusters: ReadonlyMap<string, ConfiguredCluster>) => Promise<T>,
): Promise<T> {
  const config = readConfig(invocation);
  // A name of its own keeps the command from clashing with a running `isthmus run`.
  const clusters = openClusters({ ...config, name: `isthmus ${invocation.call.command} ${randomUUID()}` });
  // Applications stand still while a switch or a cut-over reads, so only a comparison gives up speed for memory.
  const memory = invocation.call.command === 'verify' ? new MemoryBudget(config.memory) : undefined;
  for (const { client } of clusters.values()) client.memory = memory;
  try {
    return await work(config, clusters);
  } finally {
    await Promise.all(Array.from(clusters.values(), (cluster) => cluster.close()));
  }
}
