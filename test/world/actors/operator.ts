/** The operator, who runs commands. Each command is a process of its own. None of them repairs a fault. */

import { failOverSubscription, type SubscriptionCluster, switchSubscription } from '../../../src/index.js';
import { supervisedCluster } from '../../../src/pulsar/adapter/cluster/index.js';
import { mayLack } from '../../../src/supervisor/core/subscriptions/index.js';
import { declareMirror, loadRoles, resyncSubscription } from '../../../src/supervisor/runtime/index.js';
import { BILLING } from '../plan/mix.js';
import type { World } from '../world.js';
import { Commands } from './commands.js';
import { partsIn } from './parts.js';
import { CODECS } from './product.js';
import { show } from './program.js';

const REPEAT_MS = 15_000;
/** After the last fault, a command that is repeated must succeed within this time. */
const INSIST_MS = 300_000;

export { KILLED } from './commands.js';

type ClusterOf = (name: string) => SubscriptionCluster | undefined;

function subscriptionsOn(
  connections: ReturnType<World['product']['connect']>,
  topic: string,
  clusters: readonly string[],
) {
  return clusters.map((name) => {
    const connection = connections.get(name);
    return connection && supervisedCluster(connection).subscriptions?.(topic);
  });
}

export class Operator extends Commands<World> {
  /** The topics whose consumer has started on a cluster without a successful switch from its last one. */
  private readonly strayed = new Set<string>();

  /** Declares the roles that a stopped standby asks for, but only if the operator has caused the stop. That needs both clusters. */
  settleStop({ topic, from, to }: Record<'topic' | 'from' | 'to', string>): void {
    const { product, consumers, broken } = this.world;
    if (broken.has(from) || broken.has(to)) return;
    const home = consumers.get(topic)?.broker.name;
    if (!this.strayed.has(topic) || this.running > 0 || (home !== from && home !== to)) return;
    const other = home === from ? to : from;
    this.saveDeleted(topic, home, other);
    const declare = async (process: string) => {
      const [active, mirror] = subscriptionsOn(product.connect(process), topic, [home, other]);
      if (active && mirror) await declareMirror({ subscription: BILLING, active, mirror });
    };
    this.run('declare', declare, () => undefined);
  }

  resync({ topic, from, to }: Record<'topic' | 'from' | 'to', string>): void {
    const { product, broken } = this.world;
    if (broken.has(from) || broken.has(to)) return;
    const resync = async (process: string) => {
      const [active, mirror] = subscriptionsOn(product.connect(process), topic, [from, to]);
      if (active && mirror)
        await resyncSubscription({ subscription: BILLING, from: active, to: mirror, confirm: async () => true });
    };
    this.run('resync', resync, () => undefined);
  }

  switch(topic: string, choice: number): void {
    const directions = () => this.world.mix.directions;
    this.moveConsumer('switch', topic, choice, async (cluster, from, to) => {
      const options = { subscription: BILLING, from, to, codecs: CODECS, isForced: choice % 3 === 0 };
      const { isApplied, notDelivered } = await switchSubscription({ ...options, topic: { cluster, directions } });
      if (isApplied && notDelivered > 0) this.saveDeleted(topic, to, from);
      return isApplied;
    });
  }

  failOver(topic: string, choice: number): void {
    this.moveConsumer('failOver', topic, choice, async (cluster, lost, to) => {
      const standby = cluster(to);
      const roles = standby && (await loadRoles([standby], BILLING));
      const wasMirror = roles?.active === lost && roles.mirrors.includes(to);
      const isIncomplete = async () => mayLack((await standby?.failoversFrom(lost).load())?.get(BILLING));
      const wasIncomplete = await isIncomplete();
      const result = standby && (await failOverSubscription({ subscription: BILLING, lost, to: standby }));
      // A failover to a standby that was no mirror, or lacked messages, leaves the old cluster stopped.
      if (!wasMirror || wasIncomplete || (await isIncomplete())) this.strayed.add(topic);
      this.createSubscription(topic, to);
      return standby !== undefined && result?.unconfirmed === undefined;
    });
  }

  verify(topic: string): void {
    const { product, record } = this.world;
    this.run(
      'verify',
      (process) => product.supervisor(process).verify(topic),
      (results = []) => {
        for (const { from, to, result } of results) {
          record.count(`verify:${result}`);
          record.verdicts.push({ topic, from, to, result });
        }
      },
    );
  }

  /** The manual: if the standby lacks the subscription at a failover, create it before the consumers start. */
  createSubscription(topic: string, cluster: string): void {
    const { controller, disk, isUp } = this.world.broker(cluster);
    const layout = disk.scalables.get(topic);
    if (isUp && layout?.subscriptions.has(BILLING) === false)
      controller.subscribe(topic, layout, BILLING, this.world.mix.consumer?.toUpperCase() ?? 'QUEUE');
  }

  /**
   * A declaration asks whether an application needs the backlog of the new mirror, and a forced switch counts the messages that consumers
   * will miss. So the operator processes the messages there that the active cluster has deleted. The judge watches all others.
   */
  private saveDeleted(topic: string, active: string, mirror: string): void {
    const { messages, processed } = this.world.record;
    const { disk } = this.world.broker(mirror);
    for (const { name } of partsIn(disk, topic)) {
      const stored = disk.topics.get(name)?.ledgers.flatMap(({ entries }) => entries) ?? [];
      for (const payload of stored.flatMap(({ payloads }) => payloads)) {
        if (messages.get(payload)?.deletions.some(({ cluster }) => cluster === active)) processed.add(payload);
      }
    }
  }

  /** Stops the consumer, runs a command, and starts the consumer on the other cluster if the command has succeeded. */
  private moveConsumer(
    command: string,
    topic: string,
    choice: number,
    move: (cluster: ClusterOf, from: string, to: string) => Promise<boolean>,
  ): void {
    const { world } = this;
    const consumer = world.consumers.get(topic);
    const own = world.mix.directions.filter(([from]) => from === consumer?.broker.name);
    const [from, to] = own[choice % own.length] ?? world.mix.directions[0] ?? [];
    if (from === undefined || to === undefined || !consumer?.stop()) return;
    this.run(
      command,
      (process) => {
        const all = Array.from(world.product.connect(process).values(), (one) => supervisedCluster(one));
        const clusters = new Map(all.map((one) => [one.name, one.subscriptions?.(topic)]));
        return move((name) => clusters.get(name), from, to);
      },
      (isMoved) => {
        if (isMoved) world.record.count(`${command}:applied`);
        if (isMoved === undefined || consumer.broker.name !== from) this.strayed.add(topic);
        consumer.start(world.broker(isMoved ? to : from));
      },
    );
  }

  /** Repeats a command until it succeeds. It is given up if a part is broken for ever, and has to succeed once all is calm. */
  insist<T extends object>(
    command: string,
    work: (process: string) => Promise<T>,
    onEnd: (result: T | undefined) => void,
  ): void {
    const { world } = this;
    const firstAtMs = world.loop.nowMs;
    const attempt = () =>
      this.run(command, work, (result, error) => {
        if (result !== undefined) world.record.count(`${command}:applied`);
        if (result !== undefined || world.broken.size > 0) return onEnd(result);
        if (world.loop.nowMs > Math.max(firstAtMs, world.calmAtMs) + INSIST_MS) {
          world.report([{ rule: 'progress: command', text: `${command} keeps failing: ${show(error)}` }]);
          return onEnd(undefined);
        }
        this.later(REPEAT_MS, attempt);
      });
    attempt();
  }

  /** The world waits for the action as for a command. */
  later(ms: number, act: () => void): void {
    this.running++;
    this.world.loop.after(ms, () => {
      this.running--;
      act();
    });
  }
}
