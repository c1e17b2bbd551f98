import { openPostgresStorage } from 'isthmus/adapters/postgres';
import { expect, it, onTestFinished } from 'vitest';
import { startPostgres } from '../../../scripts/postgres/server.js';
import { errorOf, leaksOf } from '../../support/secrets.js';

it('an open storage shows no password, nor do the errors of a refused login and of lost connections', async () => {
  const server = await startPostgres();
  onTestFinished(() => server.stop());
  const { password } = new URL(server.url);
  const reported: unknown[] = [];
  const storage = await openPostgresStorage({ url: server.url, onError: (error) => void reported.push(error) });
  onTestFinished(storage.close);
  const refused = await errorOf(() => openPostgresStorage({ url: server.url.replace(password, `${password}x`) }));
  await storage.get(['key']);
  await server.stop();
  await expect.poll(() => reported.length).toBeGreaterThan(0);
  const lost = await errorOf(() => storage.get(['key']));
  for (const [name, value] of Object.entries({ storage, refused, reported, lost })) {
    expect.soft(leaksOf(value, password), name).toEqual([]);
  }
});
