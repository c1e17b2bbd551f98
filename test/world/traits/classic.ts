/** The tools of a script that observes one classic topic on both versions of Pulsar. */
import type { EntryPosition } from '../../../src/pulsar/adapter/index.js';
import { FIRST, Lab, type Site } from './lab.js';

export class Classic {
  readonly path: string;
  readonly topic: string;

  constructor(readonly lab: Lab) {
    this.path = `persistent/${lab.namespace}/c`;
    this.topic = `persistent://${lab.namespace}/c`;
  }

  async create(...subscriptions: readonly string[]): Promise<void> {
    await this.lab.rest('PUT', this.path);
    for (const name of subscriptions) await this.call('PUT', `subscription/${name}`);
  }

  async call(method: Parameters<Lab['rest']>[0], below: string, body?: unknown): Promise<number> {
    return (await this.lab.rest(method, `${this.path}/${below}`, body)).status;
  }

  async get(below: string) {
    return (await this.lab.rest('GET', `${this.path}/${below}`)).json;
  }

  async setPolicy(name: string, value: unknown): Promise<void> {
    const { status } = await this.lab.rest('POST', `namespaces/${this.lab.namespace}/${name}`, value);
    if (status >= 300) throw new Error(`${name} is refused with ${status}`);
    await this.lab.pause();
  }

  /** The texts are the numbers from 0 on. */
  async write(count: number): Promise<EntryPosition[]> {
    const { send, close } = await this.lab.producer({ topic: this.topic });
    const positions: EntryPosition[] = [];
    while (positions.length < count) positions.push((await send(String(positions.length))) ?? FIRST);
    await close();
    this.lab.show(positions[0]);
    return positions;
  }

  /** Opens a consumer, and waits until it has got `count` entries. */
  async take(subscription: string, count: number, isShared = false) {
    const consumer = await this.lab.consumer({ subscription, durable: true, isShared }, this.topic);
    if (count > 0) consumer.flow(count);
    await this.lab.until('the entries', () => consumer.events.length > count);
    return consumer;
  }

  async reload(): Promise<void> {
    await this.call('PUT', 'unload');
    await this.lab.until('a load', async () => (await this.call('GET', 'stats')) === 200);
    await this.lab.pause();
  }

  async backlog(subscription: string): Promise<number | undefined> {
    return (await this.get('stats')).subscriptions[subscription]?.msgBacklog;
  }

  /** Replaces the ledger ids in a text of the broker by letters. */
  lettered(text: string): string {
    return text.replace(/(\d+):(-?\d+)/g, (_, ledger, entry) =>
      this.lab.show({ ledgerId: BigInt(ledger), entryId: BigInt(entry) }),
    );
  }
}

/** A line that both versions show is noted once. */
export function onBothVersions(script: (topic: Classic, lab: Lab) => Promise<void>): (lab: Lab) => Promise<void> {
  return async ({ site, namespace, observations }) => {
    const run = async (where: Site, cluster: string) => {
      const lab = new Lab(where, namespace);
      await lab.rest('PUT', `namespaces/${namespace}`, { replication_clusters: [cluster] });
      await script(new Classic(lab), lab).finally(() => lab.client.close());
      return lab.observations;
    };
    const [newer, older] = await Promise.all([run(site, 'a'), run(site.peer as Site, 'b')]);
    observations.push(...newer, ...older.flatMap((line, i) => (line === newer[i] ? [] : `but on 4.0.8, ${line}`)));
  };
}
