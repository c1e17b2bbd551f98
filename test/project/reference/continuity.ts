/** The table of the decision whether a log continues. */
import { CONTINUITY } from '../../../src/core/replication/index.js';
import { code, table } from './markdown.js';

export function continuityParts(): Record<string, string> {
  const rows = CONTINUITY.map(({ when, answer, reason }) => {
    const facts = Object.entries(when).map(
      ([name, values]) => `${name} ${values.map((one) => code(`${one}`)).join(' or ')}`,
    );
    return [facts.join(', ') || 'any other', code(answer), reason];
  });
  return { continuity: table(['facts', 'answer', 'reason'], rows) };
}
