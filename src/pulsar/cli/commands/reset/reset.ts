/** The command `reset`. */
import { resetDirection } from '../../../../supervisor/runtime/operations/index.js';
import { dropping } from '../../operate/backlog.js';
import type { Direction, Operator } from '../../operate/operator.js';

const POSITIONS = { earliest: 'at its first entry', latest: 'after its last entry' };

export async function reset(operator: Operator, directions: readonly Direction[]): Promise<'done'> {
  const { isDryRun, operation, session } = operator;
  const { start: startAt } = operation;
  const position = startAt === undefined ? 'after the last acknowledged entry' : POSITIONS[startAt];
  for (const direction of directions) {
    const { dropped } = await resetDirection(session.operations, direction, { startAt, isDryRun });
    const text = `${isDryRun ? 'would start' : 'starts'} again ${position}${dropping(dropped, isDryRun)}`;
    operator.report(direction, text, { dropped });
    operator.announce('reset', direction);
  }
  return 'done';
}
