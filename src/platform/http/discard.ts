import type { IncomingMessage } from 'node:http';

/**
 * How long the server keeps reading and discarding a request body after an early response, in milliseconds. Then it closes the
 * connection.
 */
const DISCARD_MS = 5_000;

/** Discards the rest of the request body. With unread bytes, the connection would be reset and the answer lost. */
export function discardRest(req: IncomingMessage): void {
  if (req.complete && req.readableEnded) return;
  const timer = setTimeout(() => req.destroy(), DISCARD_MS).unref();
  req.on('close', () => clearTimeout(timer));
  req.on('error', () => undefined);
  req.resume();
}
