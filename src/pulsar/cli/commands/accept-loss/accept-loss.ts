/** The command `accept-loss`. The state topic stores what was accepted, so that also holds after restarts. */
import { lossText, stepBackText } from '../../../../supervisor/core/health/index.js';
import { acceptLosses } from '../../../../supervisor/runtime/index.js';
import type { Direction, Operator } from '../../operate/operator.js';

export async function acceptLoss(operator: Operator, directions: readonly Direction[]): Promise<'done' | 'unchanged'> {
  const { isDryRun } = operator;
  let outcome: 'done' | 'unchanged' = 'unchanged';
  for (const direction of directions) {
    const cursors = direction.state.cursors(direction.store);
    const unchanged = { load: () => cursors.load(), write: async () => ({ type: 'written' }) as const };
    const { losses, stepBacks } = await acceptLosses(isDryRun ? unchanged : cursors);
    const texts = [
      ...losses.map((loss) => lossText(direction, loss, stepBacks)),
      ...stepBacks.map((step) => stepBackText(direction, step)),
    ];
    for (const text of texts)
      operator.report(direction, `${isDryRun ? 'would accept' : 'accepted'}: ${text}`, { report: text });
    if (texts.length === 0) operator.report(direction, 'there is no loss to accept', { isChanged: false });
    else {
      operator.announce('accept-loss', direction);
      outcome = 'done';
    }
  }
  return outcome;
}
