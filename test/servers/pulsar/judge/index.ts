/**
 * The judge of moves. A move is right if no application can tell, except by the address. So the judge runs one application
 * twice, on topics that stay and on topics that are moved, and compares what it sees. It uses Pulsar's own clients, and no code
 * of isthmus.
 */
import { randomUUID } from 'node:crypto';
import { expect } from 'vitest';
import type { Cluster } from '../../../../scripts/real-brokers/brokers.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { Application, type Place, type Seen, type Sent } from './application.js';
import { type Client, Program } from './program.js';

export type * from './application.js';
export type { Client };

export const CLIENTS: readonly Client[] = ['java', 'python'];

export interface Trial<Before, After> {
  readonly client: Client;
  readonly from: Cluster;
  readonly to: Cluster;
  /** What else differs in the address after the move. */
  readonly destination?: Partial<Pick<Place, 'namespace' | 'names'>>;
  /** If false, the move has to create the namespace of the destination. */
  readonly createsNamespace?: boolean;
  /** The number of bundles of each namespace; default 1. */
  readonly bundles?: number;
  readonly role?: string;
  /** Runs twice on `from`, each time in a new namespace. */
  before(app: Application): Promise<Before>;
  /** Moves the topics of one of these namespaces. */
  move(source: Application, destination: Application, before: Before): Promise<unknown>;
  /** Runs on the topics that have stayed, and on the destination. Returns what the application sees. */
  after(app: Application, before: Before): Promise<After>;
}

export class Judge {
  private readonly programs = new Map<Client, Promise<Program>>();

  /** The client starts with the first call of the application. */
  application(client: Client, place: Place, run: string = randomUUID()): Application {
    const program = () => {
      const started = this.programs.get(client) ?? Program.start(client);
      this.programs.set(client, started);
      return started;
    };
    return new Application(program, place, run);
  }

  /** Returns what the application has seen in both runs. */
  async observe<Before, After>(trial: Trial<Before, After>): Promise<{ stayed: After; moved: After }> {
    const { client, from, to, role, createsNamespace = true } = trial;
    const id = randomUUID().slice(0, 8);
    const at = (run: string, cluster: Cluster, more?: Partial<Place>) =>
      this.application(client, { cluster, namespace: `public/${run}`, ...(role ? { role } : {}), ...more }, run);
    const [stays, source] = [at(`stays-${id}`, from), at(`moves-${id}`, from)];
    const destination = at(`moves-${id}`, to, trial.destination);
    for (const app of [stays, source, ...(createsNamespace ? [destination] : [])])
      await ensureNamespace(app.place, trial.bundles);
    const [stayedBefore, movedBefore] = await Promise.all([trial.before(stays), trial.before(source)]);
    await trial.move(source, destination, movedBefore);
    const [stayed, moved] = await Promise.all([
      trial.after(stays, stayedBefore),
      trial.after(destination, movedBefore),
    ]);
    return { stayed, moved };
  }

  /** Fails if the application can tell the difference. Returns what it has seen, so that a test can state the right value too. */
  async expectSame<Before, After>(trial: Trial<Before, After>): Promise<After> {
    const { stayed, moved } = await this.observe(trial);
    expect(moved, `what the ${trial.client} application sees after the move`).toEqual(stayed);
    return moved;
  }

  async close(): Promise<void> {
    await Promise.allSettled(Array.from(this.programs.values(), async (program) => (await program).stop()));
  }
}

export async function ensureNamespace({ cluster, namespace }: Place, numBundles = 1): Promise<void> {
  const existing = (await rest(cluster, 'GET', `namespaces/${namespace.split('/')[0]}`)) as string[];
  if (existing.includes(namespace)) return;
  await rest(cluster, 'PUT', `namespaces/${namespace}`, {
    bundles: { numBundles },
    replication_clusters: [cluster.name],
  });
}

/** Returns messages with the numbers from `first` to before `end` as their text, spread over some keys. */
export function numbered(first: number, end: number, keys = 10): Sent[] {
  return Array.from({ length: end - first }, (_, i) => ({ key: `key-${(first + i) % keys}`, value: `${first + i}` }));
}

/** Returns the numbers of `numbered` messages, in ascending order. */
export function numbersOf(messages: readonly Pick<Seen, 'value'>[]): number[] {
  return messages.map(({ value }) => Number.parseInt(String(value), 10)).sort((a, b) => a - b);
}

/** Returns `ok`, or the name of the client's exception. */
export function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'ok',
    (error: Error) => error.name,
  );
}
