/** Numbers the messages of `testHost`, and checks what the consumer of each cluster gets. */
import { type Codecs, type MessageFields, readEntry } from '../../../modules/entry/index.js';
import { show } from '../../../modules/errors.js';
import { BrokenInvariant } from '../broken-invariant.js';
import type { ClusterName } from './history.js';

interface Written {
  /** The cluster and the key. Only the messages of one stream have an order. */
  readonly stream: string;
  readonly number: number;
}

class Consumer {
  readonly missing = new Set<string>();
  readonly received = new Set<string>();
  readonly lastOfStream = new Map<string, number>();
}

export class HostJudge {
  private readonly created = new Map<string, Written>();
  private readonly consumers = { east: new Consumer(), west: new Consumer() };

  constructor(private readonly codecs: Codecs) {}

  newMessage(origin: ClusterName, partitionKey: string): MessageFields {
    const number = this.created.size + 1;
    const name = `message ${number} (key ${partitionKey}, from ${origin})`;
    this.created.set(name, { stream: `${origin} ${partitionKey}`, number });
    return { partitionKey, payload: new TextEncoder().encode(name) };
  }

  /** A cluster has confirmed the entry to its producer, so the consumers of these clusters must get it. */
  expect(entry: Uint8Array, clusters: readonly ClusterName[]): void {
    for (const name of this.namesIn(entry)) for (const cluster of clusters) this.consumers[cluster].missing.add(name);
  }

  consumed(cluster: ClusterName, entry: Uint8Array): void {
    const { missing, received, lastOfStream } = this.consumers[cluster];
    for (const name of this.namesIn(entry)) {
      const written = this.created.get(name);
      if (received.has(name)) throw new BrokenInvariant(`duplicates: the consumer on ${cluster} gets ${name} twice`);
      if (written === undefined || !missing.delete(name))
        throw new BrokenInvariant(`unknown: the consumer on ${cluster} gets ${show(name)}, which was never confirmed`);
      const last = lastOfStream.get(written.stream) ?? 0;
      if (last > written.number)
        throw new BrokenInvariant(`order: the consumer on ${cluster} gets ${name} after message ${last}`);
      received.add(name);
      lastOfStream.set(written.stream, written.number);
    }
  }

  /** Describes the first message that a consumer still lacks. */
  missing(): string | undefined {
    for (const [cluster, { missing }] of Object.entries(this.consumers))
      for (const name of missing) return `loss: the consumer on ${cluster} never gets ${name}`;
    return undefined;
  }

  private namesIn(entry: Uint8Array): string[] {
    return readEntry(entry, this.codecs).map(({ payload }) => new TextDecoder().decode(payload));
  }
}
