/** The paths in `dist` are published, so many built files have other paths than their sources. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** The start of a path in `dist`, and the start of its path in `src`. */
const SOURCES: Readonly<Record<string, string>> = {
  'adapters/pulsar': 'pulsar/adapter',
  cli: 'pulsar/cli',
  'modules/send-queue': 'replication/send-queue',
  'modules/forwarding': 'forwarding/core',
  'adapters/kafka': 'forwarding/kafka',
  'adapters/postgres/index': 'postgres',
  adapters: 'supervisor/adapters',
  core: 'supervisor/core',
  runtime: 'supervisor/runtime',
  simulator: 'testing/simulator',
};

/**
 * Returns the source of a built module such as `core/index`, without `src` and extension. `home` can also be an earlier release,
 * in which the source can have the same path as the module.
 */
export function sourceOf(home: string, module: string): string {
  const candidates = Object.entries(SOURCES).flatMap(([built, source]) =>
    module.startsWith(built) ? source + module.slice(built.length) : [],
  );
  return candidates.find((source) => existsSync(join(home, 'src', `${source}.ts`))) ?? module;
}
