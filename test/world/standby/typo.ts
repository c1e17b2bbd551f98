/** For a while, the file of all processes names a wrong namespace or topic. Then the operator corrects it. */
import { NAMESPACE } from '../plan/mix.js';
import type { World } from './world.js';

/** The mistyped keys under `classicTopics`. */
export const MISTYPED = { namespace: `${NAMESPACE}p/*`, topic: `${NAMESPACE}/ordres` } as const;

export interface Typo {
  readonly wrong: keyof typeof MISTYPED;
  /** How the processes get each new file. Only a reloaded process remembers the topics of the old one. */
  readonly appliedBy: 'reload' | 'restart';
}

export const TYPOS: readonly Typo[] = [
  { wrong: 'namespace', appliedBy: 'reload' },
  { wrong: 'topic', appliedBy: 'reload' },
  { wrong: 'namespace', appliedBy: 'restart' },
  { wrong: 'topic', appliedBy: 'restart' },
];

export function mistypeFile(world: World, { wrong, appliedBy }: Typo, ms: number): void {
  const apply = (key: string | undefined) => {
    world.loop.trace(() => `the file names ${key ?? 'the right topics'}`);
    world.product.mistyped = key;
    for (const program of world.programs) {
      if (appliedBy === 'reload') program.reload();
      else program.restart('stopped', 1_000);
    }
  };
  world.losses.onTypo(ms);
  apply(MISTYPED[wrong]);
  world.later(ms, () => apply(undefined));
}
