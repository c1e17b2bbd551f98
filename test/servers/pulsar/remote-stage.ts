/**
 * Helpers for tests that replicate to a real broker: they create topics, make admin calls, read segments with a consumer, and cut
 * connections.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Layout,
  type LayoutReader,
  parseLayout,
  type RemoteProducer,
  type RemoteTopic,
  type SendResult,
  type SourcePosition,
} from 'isthmus';
import { parseEntry } from 'isthmus/core';
import type { Cluster } from '../../../scripts/real-brokers/brokers.js';
import { rest } from '../../../scripts/real-brokers/rest.js';
import { comparePositions } from '../../../src/modules/entry/index.js';
import { PulsarAdmin } from '../../../src/pulsar/adapter/admin/index.js';
import {
  createPulsarClient,
  type EntryPosition,
  type PulsarClient,
} from '../../../src/pulsar/adapter/protocol/index.js';
import { lastPositionOf } from '../../../src/pulsar/adapter/reading/probes.js';
import { type PulsarRemote, type PulsarRemoteOptions, pulsarRemote } from '../../../src/pulsar/adapter/remote/index.js';
import { topicRequests } from '../../../src/pulsar/adapter/topic/requests.js';

export const SOURCE = 's';

/** A TCP proxy in front of a broker. */
export interface Wire {
  readonly serviceUrl: string;
  /** The bytes that clients have sent to the broker, and have received from it. */
  readonly bytes: { readonly sent: number; readonly received: number };
  /** Drops all current connections. New connections are still accepted. */
  cut(): void;
  close(): void;
}

export async function layWire(serviceUrl: string): Promise<Wire> {
  const { hostname, port } = new URL(serviceUrl);
  const sockets = new Set<Socket>();
  const bytes = { sent: 0, received: 0 };
  const server = createServer((near) => {
    const far = connect(Number(port), hostname);
    near.on('data', ({ length }) => {
      bytes.sent += length;
    });
    far.on('data', ({ length }) => {
      bytes.received += length;
    });
    for (const [from, to] of [[near, far] as const, [far, near] as const]) {
      sockets.add(from);
      from.on('error', () => undefined);
      from.on('close', () => {
        sockets.delete(from);
        to.destroy();
      });
      from.pipe(to);
    }
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const cut = () => {
    for (const socket of sockets) socket.resetAndDestroy();
  };
  return {
    serviceUrl: `pulsar://127.0.0.1:${(server.address() as AddressInfo).port}`,
    bytes,
    cut,
    close() {
      cut();
      server.close();
    },
  };
}

export class Topic {
  private static made = 0;
  readonly path: string;

  private constructor(
    private readonly cluster: Cluster,
    readonly namespace: string,
    name: string,
  ) {
    this.path = `${namespace}/${name}`;
  }

  /**
   * Creates a topic. By default, only this process uses its namespace, so unloading the namespace does not affect other tests.
   */
  static async create(cluster: Cluster, segments = 2, namespace?: string): Promise<Topic> {
    if (namespace === undefined) {
      namespace = `public/process-${process.pid}`;
      await rest(cluster, 'PUT', `namespaces/${namespace}`).catch((error: unknown) => {
        if (!/: 409 /.test(String(error))) throw error;
      });
    }
    const name = `remote-${process.pid}-${Date.now().toString(36)}-${Topic.made++}`;
    const topic = new Topic(cluster, namespace, name);
    await topic.call('PUT', `?numInitialSegments=${segments}`);
    await topic.call('POST', '/autoScalePolicy', { enabled: false });
    return topic;
  }

  /** An existing topic. `path` is `tenant/namespace/name`. */
  static existing(cluster: Cluster, path: string): Topic {
    const at = path.lastIndexOf('/');
    return new Topic(cluster, path.slice(0, at), path.slice(at + 1));
  }

  get name(): string {
    return `topic://${this.path}`;
  }

  async load(): Promise<Layout> {
    return parseLayout(await this.call('GET', ''));
  }

  readonly layouts: LayoutReader = {
    load: () => this.load(),
    watch: (signal) => this.watch(signal),
  };

  private async *watch(signal: AbortSignal): AsyncGenerator<Layout, void, undefined> {
    let epoch = -1;
    while (!signal.aborted) {
      const layout = await this.load();
      if (layout.epoch > epoch) yield layout;
      epoch = Math.max(epoch, layout.epoch);
      await sleep(20, undefined, { signal }).catch(() => undefined);
    }
  }

  split(segmentId: number): Promise<unknown> {
    return this.call('POST', `/split/${segmentId}`);
  }

  async subscribe(subscription: string): Promise<void> {
    await this.call('PUT', `/subscriptions/${encodeURIComponent(subscription)}?type=QUEUE`);
  }

  async segmentTopic(segmentId: number): Promise<string> {
    const { range } = (await this.load()).segments.get(segmentId) as { range: { start: number; end: number } };
    const hex = (hash: number) => hash.toString(16).padStart(4, '0');
    return `segment://${this.path}/${hex(range.start)}-${hex(range.end)}-${segmentId}`;
  }

  call(method: string, below: string, body?: unknown): Promise<unknown> {
    return rest(this.cluster, method, `scalable/${this.path}${below}`, body);
  }
}

export class Stage {
  private readonly ends: (() => unknown)[] = [];

  constructor(readonly cluster: Cluster) {}

  async wire(): Promise<Wire> {
    const wire = await layWire(this.cluster.serviceUrl);
    this.ends.push(() => wire.close());
    return wire;
  }

  client(serviceUrl = this.cluster.serviceUrl): PulsarClient {
    const client = createPulsarClient({ serviceUrls: [serviceUrl] });
    this.ends.push(() => client.close());
    return client;
  }

  remote(topic: Topic, client: PulsarClient, options: Partial<PulsarRemoteOptions> = {}): PulsarRemote {
    const remote = pulsarRemote({
      client,
      cluster: this.cluster.name,
      sourceCluster: SOURCE,
      topic: topic.name,
      layouts: topic.layouts,
      requests: topicRequests(new PulsarAdmin({ urls: [this.cluster.adminUrl] }), topic.name),
      ...options,
    });
    this.ends.push(() => remote.close());
    return remote;
  }

  async end(): Promise<void> {
    for (const end of this.ends.splice(0).reverse()) await end();
  }
}

/** Waits until a condition holds, for at most half a minute. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  for (let tries = 0; !(await condition()); tries++) {
    if (tries > 1_500) throw new Error('the condition did not hold in time');
    await sleep(20);
  }
}

/** Opens a producer on a remote segment. Retries while a previous producer still holds the same producer name. */
export async function openLane(
  remote: RemoteTopic,
  segmentId: number,
): Promise<{ readonly producer: RemoteProducer; readonly results: readonly SendResult[] }> {
  const results: SendResult[] = [];
  for (let tries = 0; ; tries++) {
    const opened = await remote.open({ segmentId: 5, createdAtMs: 0 }, segmentId, (result) => results.push(result));
    if (opened.type === 'opened') return { producer: opened.producer, results };
    if (tries === 300) throw new Error(`the producer is not granted: ${opened.type}: ${opened.reason}`);
    await sleep(50);
  }
}

/** The entries that a consumer of a segment gets, in order, up to the current end of the segment. */
export async function consumed(client: PulsarClient, segmentTopic: string): Promise<Uint8Array[]> {
  const entries: Uint8Array[] = [];
  let at: EntryPosition | undefined;
  const end = await lastPositionOf(client, segmentTopic, 'check-end');
  const subscription = `check-${Math.random().toString(36).slice(2)}`;
  const subscribed = await client.subscribe(
    { topic: segmentTopic, subscription, durable: false, from: { ledgerId: 0n, entryId: 0n } },
    {
      onEntry: ({ bytes, ledgerId, entryId }) => {
        entries.push(bytes);
        at = { ledgerId, entryId };
      },
      onClosed: () => undefined,
    },
  );
  if (subscribed.type !== 'subscribed') throw new Error(`cannot read ${segmentTopic}: ${JSON.stringify(subscribed)}`);
  const { consumer } = subscribed;
  consumer.flow(1_000_000);
  await until(async () => {
    if (at !== undefined) consumer.ack('cumulative', [at]);
    const answer = await consumer.lastMessageId();
    if (answer.type !== 'answered') throw new Error(`${segmentTopic}: ${JSON.stringify(answer)}`);
    // If the last ledger of the segment is empty, the last entry is in an earlier ledger. The broker reports its position.
    const last = end.entryId < 0n ? (answer.last ?? end) : end;
    return answer.markDelete !== undefined && comparePositions(answer.markDelete, last) >= 0;
  });
  await consumer.close();
  return entries;
}

/** Reads a segment back, and returns the source positions of all entries. */
export async function readBack(remote: PulsarRemote, segmentId: number, through: SourcePosition | 'end') {
  const positions: (string | undefined)[] = [];
  const range = { after: undefined, through };
  for await (const piece of remote.readBack(segmentId, range, new AbortController().signal)) {
    positions.push(...piece.map(({ bytes }) => parseEntry(bytes).metadata.sourcePosition));
  }
  return positions;
}
