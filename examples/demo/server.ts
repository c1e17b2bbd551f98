/** The process that replicates one cluster: `server.ts CLUSTER FILE`. The demo gives it one command at a time. */
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { type ClusterStatus, replicateCluster } from 'isthmus/replication';
import { httpHandler, httpPeer } from 'isthmus/replication/http';
import { openSqliteStore } from 'isthmus/replication/sqlite';
import { codec, type HashedMessage } from './messages.js';

export type Command =
  | { readonly type: 'addPeer'; readonly name: string; readonly url: string }
  | { readonly type: 'split'; readonly topic: string; readonly segmentId: number }
  | { readonly type: 'pause' | 'removePeer'; readonly peer: string }
  | { readonly type: 'sendCopiesOf'; readonly origin: string; readonly peer: string }
  | { readonly type: 'untilAllCopied'; readonly peer?: string };

export interface Response {
  readonly status: ClusterStatus;
  /** The batches that `sendCopiesOf` has brought the peer. */
  readonly copies: number;
}

const COPIED_TIMEOUT_MS = 60_000;

// The process ends with the demo, even if the demo is killed.
process.on('disconnect', () => process.exit(1));

// 1. Replicate the store.
const [cluster = '', file = ''] = process.argv.slice(2);
const tokens: Record<string, string> = JSON.parse(process.env.DEMO_TOKENS ?? '{}');
const store = await openSqliteStore<HashedMessage>(file, { codec });
const replication = replicateCluster(
  store,
  {},
  { cluster, format: store.format, wait, now: Date.now, onError: console.error },
);

// 2. Respond to each command with the status. A command that fails ends the process.
process.on('message', async (command: Command) => {
  const copies = (await run(command)) ?? 0;
  process.send?.({ status: replication.status(), copies } satisfies Response);
});

// 3. Serve the peers, and tell the demo the address.
const server = createServer(httpHandler(replication.receive, { tokens }));
server.listen(0, '127.0.0.1', () => process.send?.(`http://127.0.0.1:${(server.address() as AddressInfo).port}`));

async function run(command: Command): Promise<number | undefined> {
  switch (command.type) {
    case 'addPeer':
      await replication.addPeer(command.name, httpPeer(command.url, { token: tokens[cluster] }));
      return;
    case 'split':
      await replication.changeLayout(command.topic, { type: 'split', segmentId: command.segmentId });
      return;
    case 'pause':
    case 'removePeer':
      await replication[command.type](command.peer);
      return;
    case 'untilAllCopied':
      await replication.untilAllCopied({ peer: command.peer, signal: AbortSignal.timeout(COPIED_TIMEOUT_MS) });
      return;
    case 'sendCopiesOf': {
      const [sent] = await replication.sendCopiesOf(command.origin, { peer: command.peer });
      if (!sent?.isComplete) throw new Error(`sendCopiesOf is not complete: ${sent?.problems.join(' ')}`);
      return sent.copies;
    }
  }
}
