/** The steps that both the gate and the long run have. */
import { join } from 'node:path';
import type { GROUPS, Group } from '../groups/choices.js';
import type { Tool } from './provide.js';
import type { Step } from './steps.js';

export function provide(...tools: readonly Tool[]): Step {
  return {
    name: `tools:${tools[0]}`,
    command: `tsx scripts/checks/provide.ts ${tools.join(' ')}`,
    isPreparation: true,
  };
}

export function script(name: string): Step {
  return { name, command: `npm run --silent ${name}` };
}

/** Runs one choice of a group of scripts. */
export function choice<Name extends Group>(group: Name, name: keyof (typeof GROUPS)[Name] & string): Step {
  return { name, command: `npm run --silent ${group} -- ${name}` };
}

/** Runs one project of vitest.config.ts. */
export function project(name: string, more: Partial<Step> = {}): Step {
  return { name, command: `vitest run --project ${name}`, hasTests: true, ...more };
}

/** Builds and packs the package. Later steps find the tarball through `ISTHMUS_TARBALL`, and do not build again. */
export function build(scratch: string): Step {
  process.env.ISTHMUS_TARBALL = join(scratch, 'isthmus.tgz');
  return {
    name: 'build',
    command: 'npm run --silent build && node scripts/package/pack.mjs "$ISTHMUS_TARBALL"',
    isPreparation: true,
  };
}
