/** Runs the link between the clusters in a process of its own, so that the benchmark and the link do not delay each other. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Link } from '../../scripts/chaos/link.js';

/** The answer to `relay` is the port of the relay. The answer to the others is the number of bytes that the link has carried. */
export type RelayRequest =
  | { readonly type: 'relay'; readonly port: number; readonly ownPort: number }
  | { readonly type: 'delay'; readonly roundTripMs: number }
  | { readonly type: 'bandwidth'; readonly bytesPerSecond: number | undefined }
  | { readonly type: 'count' };

const link = new Link(0, { isLikeTcp: true });

async function answer(request: RelayRequest): Promise<number> {
  if (request.type === 'relay') return link.relayTo(request.port, request.ownPort);
  if (request.type === 'delay') link.oneWayMs = request.roundTripMs / 2;
  if (request.type === 'bandwidth') {
    link.bytesPerSecond = request.bytesPerSecond ?? Number.POSITIVE_INFINITY;
    await sleep(link.queuedMs);
  }
  return link.carriedBytes;
}

process.on('message', async (request: RelayRequest) => process.send?.(await answer(request)));
process.on('disconnect', () => process.exit());
