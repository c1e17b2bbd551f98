/** The command `reset`: forgets what was sent in a direction, while its replicators are halted. */
import { systemClock } from '../../platform/index.js';
import { HALT_MS } from '../operator-requests.js';
import { dropping } from './backlog.js';
import type { Direction, Operator } from './operator.js';

const POSITIONS = { earliest: 'at its first entry', latest: 'after its last entry' };

export async function reset(operator: Operator, directions: readonly Direction[]): Promise<'done'> {
  const { isDryRun, operation } = operator;
  const { start } = operation;
  const position = start === undefined ? 'after the last acknowledged entry' : POSITIONS[start];
  for (const direction of directions) {
    const stored = operator.stored(direction);
    const count = async () => dropping(start === 'latest' ? await stored.backlog() : 0, isDryRun);
    const apply = async () => {
      const dropped = await count();
      await stored.reset(start);
      return dropped;
    };
    const { clause, facts } = await (isDryRun ? count() : whileHalted(operator, direction, apply));
    operator.report(direction, `${isDryRun ? 'would start' : 'starts'} again ${position}${clause}`, facts);
    operator.announce('reset', direction);
  }
  return 'done';
}

async function whileHalted<T>(operator: Operator, direction: Direction, work: () => Promise<T>): Promise<T> {
  const resumesAtMs = systemClock.now() + HALT_MS;
  try {
    await operator.ask(direction, { action: 'halt' });
    const result = await work();
    if (systemClock.now() <= resumesAtMs) return result;
    throw new Error('replication resumed before the reset was complete. Run it again');
  } finally {
    // If this request fails, the processes resume by themselves after a minute.
    await operator.ask(direction, { action: 'release' }).catch(() => undefined);
  }
}
