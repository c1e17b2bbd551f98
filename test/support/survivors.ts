import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const TRIES = 100;

/**
 * Returns how many objects the garbage collector cannot free. It tries repeatedly, because V8's optimising compiler works in the
 * background, and keeps the objects of a function alive until it has finished. A leaked object survives every try.
 */
export async function survivors(references: readonly WeakRef<object>[]): Promise<number> {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  for (let tries = 1; ; tries++) {
    await sleep(tries * 5);
    collect();
    const count = references.filter((reference) => reference.deref() !== undefined).length;
    if (count === 0 || tries === TRIES) return count;
  }
}
