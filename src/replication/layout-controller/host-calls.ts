import { messageOf } from '../../modules/errors.js';
import type { LayoutHost } from './ports/index.js';

export function isAtomic(
  host: LayoutHost,
): host is Extract<LayoutHost, { segments: { supports: { atomicLayoutChange: true } } }> {
  return host.segments.supports.atomicLayoutChange;
}

export async function orFailure<T>(
  ask: () => Promise<T>,
): Promise<T | { readonly type: 'failed'; readonly reason: string }> {
  try {
    return await ask();
  } catch (error) {
    return { type: 'failed', reason: messageOf(error) };
  }
}
