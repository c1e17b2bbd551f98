import { ConcurrencyLimit } from '../../../platform/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';

/** How many topics or namespaces are checked at once. */
const AT_ONCE = 16;

export async function each<T>(
  items: Iterable<T>,
  work: (item: T) => Promise<readonly PlacedFinding[]>,
): Promise<PlacedFinding[]> {
  const turns = new ConcurrencyLimit(AT_ONCE);
  return (await Promise.all(Array.from(items, (item) => turns.run(() => work(item))))).flat();
}
