/** The judge of memory. Beyond its budget, a process may hold one entry in each segment and one in each reader. */
import type { SupervisorStatus } from '../../../src/index.js';
import type { Program } from '../actors/program.js';
import type { World } from '../world.js';
import type { Violation } from './violation.js';

/** The manual: each entry counts with this much for its objects. */
const OVERHEAD_BYTES = 1_024;

/** The status shows what the segments hold. Only the budget itself knows the buffers of the readers. */
export function* judgeMemory(
  world: World,
  { name, heldBytes }: Program,
  status: SupervisorStatus,
): Iterable<Violation> {
  const { memoryBytes } = world.mix;
  if (memoryBytes === undefined) return;
  const entries = world.brokers.flatMap(({ disk }) => disk.history);
  const largest = entries.reduce((most, { entry }) => Math.max(most, entry.bytes.length), 0) + OVERHEAD_BYTES;
  const directions = status.topics.flatMap((topic) => topic.directions);
  const segments = directions.flatMap((direction) => direction.status.segments);
  const unsettled = segments
    .filter(({ state }) => state === 'running')
    .reduce((sum, one) => sum + one.unsettledBytes + one.unsettledEntries * OVERHEAD_BYTES, 0);
  if (unsettled <= memoryBytes + segments.length * largest && heldBytes <= memoryBytes + 2 * segments.length * largest)
    return;
  const text = `${name} holds ${heldBytes} bytes, and its ${segments.length} segments ${unsettled}. Its budget is ${memoryBytes}`;
  yield { rule: 'memory: over the budget', text };
}

/** When all is replicated, a process must have returned all memory. */
export function* unreturnedMemory({ programs, broken }: World): Iterable<Violation> {
  for (const { name, heldBytes } of broken.size === 0 ? programs : []) {
    if (heldBytes !== 0) yield { rule: 'memory: not returned', text: `${name} still holds ${heldBytes} bytes` };
  }
}
