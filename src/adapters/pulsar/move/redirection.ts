/**
 * Sends the clients of whole namespaces to the destination with Pulsar's mark of a migrated namespace (PIP-188). A broker does not
 * load a marked topic, and names the other cluster instead. That also locks isthmus out, so the mark stays only until all clients
 * have followed. A record of each move has the number of its clients, because the source no longer shows them after the fence.
 */
import { IsthmusError } from '../../../core/errors.js';
import { namespaceOf } from '../../../core/selection/index.js';
import { allEnded } from '../../../platform/index.js';
import type { Clock, Redirection } from '../../../ports/index.js';
import { objectOf, type PulsarAdmin, persistentPath } from '../admin/index.js';
import { directionNames, required } from '../topic/index.js';
import type { MoveEnds } from './cutover.js';
import { MoveRecords } from './record.js';
import { producerRights } from './rights.js';
import { connectedClients } from './running-clients.js';
import { listTopics } from './topics.js';

/** Longer than the longest pause of a Java client between two attempts. */
const FOLLOW_MS = 90_000;
const POLL_MS = 500;
/** The requests for one partition can overlap. */
const THREADS_PER_PARTITION = 4;

export interface RedirectionOptions {
  /** The service URL under which the clients reach the destination. Only `cancel` needs none. */
  readonly url?: string | undefined;
  /** Ends the redirection although clients are missing. */
  readonly isForced: boolean;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onStep: (text: string) => void;
}

interface Member extends MoveEnds {
  readonly topic: string;
  readonly records: MoveRecords;
}

export class PulsarRedirection implements Redirection {
  private readonly members: readonly Member[];

  constructor(
    moves: readonly MoveEnds[],
    private readonly options: RedirectionOptions,
  ) {
    this.members = moves.map((ends) => ({
      ...ends,
      topic: ends.move.topic,
      records: new MoveRecords(ends.to.state, directionNames(ends.subscriptionPrefix, ends.move).store),
    }));
  }

  async check(): Promise<void> {
    const { members } = this;
    const ways = new Set(members.map(({ move }) => `${move.from} to ${move.to}`));
    if (ways.size > 1)
      refuse(`a redirection has one source and one destination, but the group moves from ${listed([...ways])}`);
    await this.checkThreads();
    const topics = new Set(members.map(({ topic }) => topic));
    for (const [namespace, admin] of namespacesOf(members)) {
      await this.checkCluster(admin);
      const others = (await listTopics(admin, namespace)).filter((topic) => !topics.has(topic));
      if (others.length > 0)
        refuse(`a redirection applies to all of ${namespace}, but the group lacks ${listed(others)}`);
    }
    await onAll(members, async ({ from, topic }) => {
      const [right] = (await producerRights(from.admin, `persistent://${topic}`)) ?? [];
      if (right !== undefined)
        refuse(
          `the fence takes the right of ${right.role} on ${topic}, so its producers cannot be redirected. Switch their address instead`,
        );
    });
  }

  async begin(): Promise<void> {
    await onAll(this.members, async (one) => {
      const [before = 0, now] = await Promise.all([one.records.redirected(), countClients(one, 'from')]);
      await one.records.setRedirected(Math.max(before, now));
    });
  }

  async send(): Promise<void> {
    const members = await this.begun();
    if (members.length === 0) return;
    const wasMarked = (await this.progress()) === 'marked';
    this.options.onStep('redirecting the clients');
    for (const [namespace, admin] of namespacesOf(members)) {
      await change(admin, 'POST', `${await this.checkCluster(admin)}?migrated=false`, this.urls);
      await mark(admin, namespace, true);
    }
    await onAll(members, ({ from, topic }) =>
      change(from.admin, 'PUT', `${persistentPath(`persistent://${topic}`)}/unload`),
    ).catch((error: unknown) => {
      // A broker refuses to unload a marked topic a second time. If one is still loaded, its clients do not arrive.
      if (!wasMarked) throw error;
    });
    await this.untilFollowed(members);
    await end(members);
  }

  async cancel(): Promise<void> {
    await end(await this.begun());
  }

  /** How far an interrupted command has come. The source cannot be read while it is `marked`. */
  async progress(): Promise<'none' | 'begun' | 'marked'> {
    const members = await this.begun();
    for (const [namespace, admin] of namespacesOf(members))
      if (required(await admin.namespacePolicies(namespace), namespace).migrated === true) return 'marked';
    return members.length > 0 ? 'begun' : 'none';
  }

  private get urls(): Readonly<Record<string, string | undefined>> {
    const { url } = this.options;
    return url?.startsWith('pulsar+ssl:') ? { brokerServiceUrlTls: url } : { brokerServiceUrl: url };
  }

  /**
   * A broker of 4.0.8 blocks one of its threads for each partition that it redirects, until another of them has run. If all are
   * blocked, it answers nobody for 30 seconds at a time.
   */
  private async checkThreads(): Promise<void> {
    const counts = await onAll(this.members, async ({ records }) => (await records.begun())?.source.partitions || 1);
    const needed = THREADS_PER_PARTITION * counts.reduce((sum, count) => sum + count, 0);
    for (const admin of new Set(namespacesOf(this.members).values())) {
      const { numExecutorThreadPoolSize: threads } = await settingsOf(admin);
      if (!(Number(threads) >= needed))
        refuse(
          `numExecutorThreadPoolSize is ${threads} on the source: with fewer than ${needed}, a redirection can block its brokers. Raise it, or switch the address of the clients instead`,
        );
    }
  }

  /** Returns the path of the cluster's setting for migrations. */
  private async checkCluster(admin: PulsarAdmin): Promise<string> {
    const { clusterName, clusterMigrationCheckDurationSeconds: seconds } = await settingsOf(admin);
    if (Number(seconds) !== 0)
      refuse(
        `clusterMigrationCheckDurationSeconds is ${seconds} on the source: it must be 0, or the brokers terminate the topics`,
      );
    const path = `clusters/${encodeURIComponent(String(clusterName))}/migrate`;
    const found = await admin.read(path, objectOf, undefined, 'layout');
    const present = objectOf((found.type === 'notFound' ? {} : required(found, path)).migratedClusterUrl ?? {});
    const other = Object.entries(present).find(([name, url]) => url && url !== this.urls[name]);
    if (other !== undefined)
      refuse(
        `the source redirects migrated namespaces to ${other[1]}, and has only one such setting. Remove it if none needs it`,
      );
    return path;
  }

  private async begun(): Promise<readonly (Member & { readonly clients: number })[]> {
    const all = await onAll(this.members, async (one) => ({ one, clients: await one.records.redirected() }));
    return all.flatMap(({ one, clients }) => (clients === undefined ? [] : { ...one, clients }));
  }

  private async untilFollowed(members: readonly (Member & { readonly clients: number })[]): Promise<void> {
    const { clock, signal, isForced, onStep } = this.options;
    let waiting = members;
    for (let limitMs = clock.now() + FOLLOW_MS; clock.now() < limitMs; await clock.sleep(POLL_MS, signal)) {
      const left = (
        await onAll(waiting, async (one) => ((await countClients(one, 'to')) < one.clients ? [one] : []))
      ).flat();
      if (left.length === 0) return;
      if (left.length < waiting.length) limitMs = clock.now() + FOLLOW_MS;
      waiting = left;
    }
    const what = `clients of ${listed(waiting.map(({ topic }) => topic))} have not reached the destination`;
    if (!isForced)
      refuse(
        `${what}, so the redirection stays. An idle producer follows at its next send. If they have ended, force the cut-over`,
      );
    onStep(`warning: ${what}, and need a restart`);
  }
}

async function settingsOf(admin: PulsarAdmin): Promise<Readonly<Record<string, unknown>>> {
  const read = await admin.brokerConfiguration();
  if (read.type === 'unauthorized') refuse('a redirection needs the layoutToken of a super-user on the source');
  return required(read, 'the settings of the brokers');
}

async function end(members: readonly Member[]): Promise<void> {
  for (const [namespace, admin] of namespacesOf(members)) await mark(admin, namespace, false);
  await onAll(members, ({ records }) => records.setRedirected(undefined));
}

function onAll<One, Result>(members: readonly One[], step: (one: One) => Promise<Result>): Promise<readonly Result[]> {
  return allEnded(members.map(step));
}

function listed([first, ...others]: readonly string[]): string {
  return others.length === 0 ? `${first}` : `${first} and ${others.length} more`;
}

function namespacesOf(members: readonly Member[]): ReadonlyMap<string, PulsarAdmin> {
  return new Map(members.map(({ topic, from }) => [namespaceOf(topic), from.admin]));
}

async function countClients(member: Member, side: 'from' | 'to'): Promise<number> {
  return (await connectedClients(member[side].admin, `persistent://${member.topic}`, member.subscriptionPrefix)).length;
}

function mark(admin: PulsarAdmin, namespace: string, isMigrated: boolean): Promise<void> {
  return change(
    admin,
    'POST',
    `namespaces/${namespace.split('/').map(encodeURIComponent).join('/')}/migration`,
    isMigrated,
  );
}

async function change(
  admin: PulsarAdmin,
  method: 'POST' | 'PUT',
  path: string,
  body?: object | boolean,
): Promise<void> {
  required(
    await admin.classic.requests.change({ method, path, as: 'layout', ...(body !== undefined && { body }) }),
    path,
  );
}

function refuse(reason: string): never {
  throw new IsthmusError('invalidOperation', reason);
}
