/** A long link. It limits neither the rate nor the window, so only the protocols of the contenders do. */
import { connect, createServer, type Socket } from 'node:net';
import { LOOPBACK, listen } from './loopback.js';

export interface Relay {
  readonly port: number;
  close(): void;
}

export async function startRelay(port: number, oneWayMs: number): Promise<Relay> {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: LOOPBACK, port, noDelay: true });
    carry(near, far, oneWayMs);
    carry(far, near, oneWayMs);
  });
  return { port: await listen(server), close: () => void server.close() };
}

/** Timers with the same delay fire in the order of their creation. */
function carry(from: Socket, to: Socket, delayMs: number): void {
  from.on('data', (bytes) => setTimeout(() => to.write(bytes), delayMs));
  from.on('close', () => setTimeout(() => to.end(), delayMs));
  // The end of a trial resets the connections.
  from.on('error', () => undefined);
}
