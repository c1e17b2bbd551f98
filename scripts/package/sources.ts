/** Two built files have other paths than their sources, because the paths in `dist` are published. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';

const IN_PULSAR: Readonly<Record<string, string>> = {
  'adapters/pulsar/index': 'pulsar/adapter/index',
  'cli/index': 'pulsar/cli/index',
};

/** Returns the source of a built module such as `core/index`, without `src` and extension. `home` can also be an earlier release. */
export function sourceOf(home: string, module: string): string {
  return existsSync(join(home, 'src/pulsar')) ? (IN_PULSAR[module] ?? module) : module;
}
