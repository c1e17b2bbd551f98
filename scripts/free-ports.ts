/** Chooses the ports of test servers that start in another process, or start again. */
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** The system takes ports from 32,768 upwards for `listen(0)` and for outgoing connections, so it never takes one of these. */
const FIRST_PORT = 20_000;
const PORT_COUNT = 12_000;

/** Until this process ends, no process gets the port from this function again, even while its server is down. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = FIRST_PORT + randomInt(PORT_COUNT);
    if (await reserve(port)) return port;
  }
}

/** Finds a free port for each name. */
export async function freePorts<const Name extends string>(...names: readonly Name[]): Promise<Record<Name, number>> {
  const found = await Promise.all(names.map(async (name) => [name, await freePort()]));
  return Object.fromEntries(found) as Record<Name, number>;
}

/** The lock is a UDP socket, which the system frees even after a kill. It has another number, because a server may use UDP too. */
export async function reserve(port: number): Promise<boolean> {
  const lock = createSocket('udp4').unref();
  try {
    await once(lock.bind(port - PORT_COUNT, '127.0.0.1'), 'listening');
    const probe = createServer();
    await once(probe.listen(port, '127.0.0.1'), 'listening');
    await once(probe.close(), 'close');
    return true;
  } catch (error) {
    lock.close();
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false;
    throw error;
  }
}
