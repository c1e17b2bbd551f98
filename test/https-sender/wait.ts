import { vi } from 'vitest';

/** Waits for a condition that can take many seconds, such as a retry after a backoff. */
export async function eventually(holds: () => boolean | Promise<boolean>): Promise<void> {
  await vi.waitUntil(holds, { timeout: 100_000, interval: 10 });
}
