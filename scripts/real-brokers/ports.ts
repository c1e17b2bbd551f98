/** Chooses the ports of test servers. */
import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';

/** Ports that are reserved for a server, even if it does not use them yet. */
const given = new Set<number>();

/**
 * Finds a free port for each name. The ports lie below the range that the system uses for outgoing connections, so that they are
 * still free when a server restarts.
 */
export async function freePorts<const Name extends string>(...names: readonly Name[]): Promise<Record<Name, number>> {
  const found: [Name, number][] = [];
  let port = randomInt(20_000, 32_000);
  for (const name of names) {
    while (!(await reserve(port))) port++;
    found.push([name, port]);
  }
  return Object.fromEntries(found) as Record<Name, number>;
}

async function reserve(port: number): Promise<boolean> {
  if (given.has(port)) return false;
  given.add(port);
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
