/** The advice after lost progress. `test/servers/kafka/long/advice.kafka.ts` follows it on real servers. */
import pg from 'pg';
import { expect, it, vi } from 'vitest';
import { DestinationStatements } from '../../../src/forwarding/postgres/destination-statements.js';
import { checkProgress, explainMissingTable } from '../../../src/forwarding/postgres/lost-progress.js';
import { ONLY_POOL, serverError } from './offers.js';

it('the errors for missing progress advise keeping the rows, and sharing the name with a further source', async () => {
  const settings = { name: 'n', startsEmpty: ['orders'], schema: undefined, timeoutMs: 100 };
  const query = vi.fn().mockResolvedValue([{ quoted: 'orders' }]);
  const sql = new DestinationStatements(settings, pg.escapeLiteral);
  const refusal = await checkProgress({ query }, sql, settings, ONLY_POOL).catch(String);
  expect(refusal).toContain('use the name of the copy that fills it');
  for (const message of [refusal, String(explainMissingTable(serverError('42P01')))]) {
    expect(message).toContain('keep the rows and continue from known offsets');
    expect(message).not.toMatch(/\b(empty|truncate|delete|drop)\b/i);
  }
});
