import { randomUUID } from 'node:crypto';

/** Returns a UUID, for a name that no other process uses. */
export function randomId(): string {
  return randomUUID();
}
