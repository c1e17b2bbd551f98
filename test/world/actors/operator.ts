/** The operator, who runs commands. Each command is a process of its own. The operator never helps replication. */
import { failOverSubscription, type SubscriptionCluster, switchSubscription } from '../../../src/index.js';
import { judgeCutover } from '../judges/cutover.js';
import { Process } from '../machine/loop.js';
import { BILLING } from '../plan/mix.js';
import type { World } from '../world.js';
import { CODECS, clustersOf, cutOverTopic, supervisorOf } from './product.js';
import { show } from './program.js';

/** The operator ends a command that takes longer. */
const PATIENCE_MS = 120_000;

type ClusterOf = (name: string) => SubscriptionCluster | undefined;

export class Operator {
  /** The number of commands that run. */
  running = 0;
  private started = 0;

  constructor(private readonly world: World) {}

  switch(topic: string, choice: number): void {
    const directions = () => this.world.mix.directions;
    this.moveConsumer('switch', topic, choice, async (cluster, from, to) => {
      const options = { subscription: BILLING, from, to, codecs: CODECS, isForced: choice % 3 === 0 };
      return (await switchSubscription({ ...options, topic: { cluster, directions } })).isApplied;
    });
  }

  failOver(topic: string, choice: number): void {
    this.moveConsumer('failOver', topic, choice, async (cluster, lost, to) => {
      const standby = cluster(to);
      return (
        standby !== undefined &&
        (await failOverSubscription({ subscription: BILLING, lost, to: standby })) !== undefined
      );
    });
  }

  /** Stops the consumer until a cut-over has succeeded. Then all applications continue on the destination. */
  cutOver(topic: string, patienceMs = PATIENCE_MS): void {
    const { world } = this;
    const [startedAtMs, { cutovers }] = [world.loop.nowMs, world.record];
    if (cutovers.get(topic)?.isRunning || cutovers.get(topic)?.isDone) return;
    const cutover = { firstAtMs: cutovers.get(topic)?.firstAtMs ?? startedAtMs, isRunning: true, isDone: false };
    cutovers.set(topic, cutover);
    world.consumers.get(topic)?.stop();
    const onEnd = (result: unknown) => {
      Object.assign(cutover, { isRunning: false, isDone: result !== undefined });
      if (result === undefined) return;
      world.record.count('cutOver:applied');
      world.report(judgeCutover(world, { topic, from: 'a', to: 'b' }, startedAtMs));
      world.producer('a').successors.set(topic, world.producer('b'));
      world.consumers.get(topic)?.start(world.broker('b'));
    };
    this.run('cutOver', (process) => cutOverTopic(topic, process), onEnd, patienceMs);
  }

  verify(topic: string): void {
    const { mix, record } = this.world;
    this.run(
      'verify',
      (process) => supervisorOf(mix, process).verify(topic),
      (results = []) => {
        for (const { from, to, result } of results) {
          record.count(`verify:${result}`);
          record.verdicts.push({ topic, from, to, result });
        }
      },
    );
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
        const clusters = new Map(clustersOf(world.mix, process).map((one) => [one.name, one.subscriptions?.(topic)]));
        return move((name) => clusters.get(name), from, to);
      },
      (isMoved) => {
        if (isMoved) world.record.count(`${command}:applied`);
        consumer.start(world.broker(isMoved ? to : from));
      },
    );
  }

  /** `onEnd` gets undefined if the command has failed or has taken too long. */
  private run<T>(
    command: string,
    work: (process: string) => Promise<T>,
    onEnd: (result: T | undefined) => void,
    patienceMs = PATIENCE_MS,
  ): void {
    const { loop } = this.world;
    const process = new Process(loop, `${command}${++this.started}`);
    const end = (result: T | undefined, text: unknown) => {
      if (process.state === 'dead') return;
      loop.trace(() => `${process.name} ends with ${show(text)}`);
      process.kill();
      this.running--;
      onEnd(result);
    };
    this.running++;
    process.after(0, () => {
      work(process.name).then(
        (result) => loop.after(0, () => end(result, result)),
        (error) => loop.after(0, () => end(undefined, error)),
      );
    });
    loop.after(patienceMs, () => end(undefined, 'a kill'));
  }
}
