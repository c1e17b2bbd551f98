/** Applies changes of the configuration file while the program runs. */
import { statSync } from 'node:fs';
import { sleepOrAbort, systemClock } from '../../../platform/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import { ConfigError } from './faults.js';
import { type Config, loadConfig, readConfigText } from './parse.js';
import type { ClusterConfig } from './schema.js';

/** The polling interval for the configuration file. File system notifications do not work on all kinds of mounts. */
const INTERVAL_MS = 1_000;

export interface FollowOptions {
  readonly onChange: (config: Config) => void;
  /** Gets the errors of a file that is not applied, and undefined for each file that is valid. */
  readonly onChecked: (faults: readonly string[] | undefined) => void;
  readonly clock?: Clock;
}

export class ConfigFollower {
  private applied: string;
  /** A pipe can be read only once. */
  private readonly isFile: boolean;

  /** `running` is the configuration at startup. */
  constructor(
    private readonly file: string,
    running: Config,
    private readonly options: FollowOptions,
  ) {
    this.applied = asText(running);
    this.isFile = statSync(file, { throwIfNoEntry: false })?.isFile() ?? true;
  }

  /** Polls the file until the signal aborts. */
  async follow(signal: AbortSignal): Promise<void> {
    const { clock = systemClock } = this.options;
    let handled: string | undefined;
    let seen: string | undefined;
    while (!signal.aborted) {
      const found = this.isFile ? this.read() : undefined;
      const text = found instanceof ConfigError ? found.message : found;
      // Apply a changed file only when two reads in a row have found the same text. Otherwise an editor may still be writing it.
      if (found !== undefined && text === seen && text !== handled) {
        handled = text;
        this.apply(found);
      }
      seen = text;
      await sleepOrAbort(clock, INTERVAL_MS, signal);
    }
  }

  /** Reads the file at once. */
  reload(): 'changed' | 'unchanged' | 'refused' {
    return this.isFile ? this.apply(this.read()) : 'unchanged';
  }

  private read(): string | ConfigError {
    return orFaults(() => readConfigText(this.file));
  }

  private apply(text: string | ConfigError): 'changed' | 'unchanged' | 'refused' {
    const config = text instanceof ConfigError ? text : orFaults(() => loadConfig(this.file, text));
    this.options.onChecked(config instanceof ConfigError ? config.faults : undefined);
    if (config instanceof ConfigError) return 'refused';
    const before = this.applied;
    this.applied = asText(config);
    if (this.applied === before) return 'unchanged';
    this.options.onChange(config);
    return 'changed';
  }
}

function orFaults<T>(read: () => T): T | ConfigError {
  try {
    return read();
  } catch (error) {
    if (error instanceof ConfigError) return error;
    throw error;
  }
}

export interface ConfigChange {
  /** The new configuration, without the changes that require a restart. */
  readonly config: Config;
  /** Changed settings that require a restart. */
  readonly waiting: readonly string[];
}

const FIXED = [
  'name',
  'nearCluster',
  'sleepAfterSeconds',
  'stateNamespace',
  'subscriptionPrefix',
  'memory',
  'budget',
  'http',
] as const;

export function changeOf(running: Config, wanted: Config): ConfigChange {
  const waiting: string[] = FIXED.filter((key) => asText(running[key]) !== asText(wanted[key]));
  for (const name of new Set([...running.clusters.keys(), ...wanted.clusters.keys()])) {
    const [before, after] = [running.clusters.get(name), wanted.clusters.get(name)].map(connectionOf);
    if (before !== after) waiting.push(`clusters.${name}`);
  }
  const clusters = new Map(
    Array.from(running.clusters, ([name, cluster]) => [
      name,
      { ...cluster, rate: wanted.clusters.get(name)?.rate ?? {} },
    ]),
  );
  const { defaults, topics, moves, classicTopics } = wanted;
  return { config: { ...running, clusters, defaults, topics, moves, classicTopics }, waiting };
}

/** Serialises the cluster settings that cannot change without a restart: all except the rate limit. */
function connectionOf(cluster: ClusterConfig | undefined): string {
  return asText(cluster && { ...cluster, rate: undefined });
}

function asText(value: unknown): string {
  return String(JSON.stringify(value, (_, one: unknown) => (one instanceof Map ? [...one] : one)));
}
