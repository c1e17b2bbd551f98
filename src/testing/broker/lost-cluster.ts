/** Loses one cluster of a history with its store, completes the survivors with `sendCopiesOf`, and rebuilds the cluster. */
import { messageOf } from '../../modules/errors.js';
import { BrokenInvariant } from '../histories/broken-invariant.js';
import { watched } from '../suite/index.js';
import type { BrokerCluster } from './cluster.js';
import type { ClusterName } from './history.js';
import type { BrokerJudge } from './judge.js';
import type { BrokerSetup } from './setup.js';

/** What the loss of a cluster needs from its history. */
export interface Surroundings {
  readonly judge: BrokerJudge;
  readonly survivors: readonly BrokerCluster[];
  /** Tears the store of the cluster down, and creates an empty one. */
  replaceStore(cluster: ClusterName): Promise<BrokerSetup<object>>;
  /** Creates the further topics, unless the replication does that. */
  createTopics(cluster: BrokerCluster): Promise<void>;
  consume(cluster: BrokerCluster): Promise<void>;
  endFaults(): void;
  /** Lets time pass until `look` returns no obstacle. Rejects with an obstacle that stays. */
  until(look: () => string | undefined): Promise<void>;
}

export class LostCluster {
  private constructor(
    readonly cluster: BrokerCluster,
    private readonly world: Surroundings,
  ) {}

  /** No request of the cluster may be under way, except those that a survivor is serving. */
  static async lose(cluster: BrokerCluster, world: Surroundings): Promise<LostCluster> {
    await cluster.close();
    for (const survivor of world.survivors) {
      await survivor.finishCalls();
      await world.consume(survivor);
    }
    world.judge.lose(cluster.name);
    return new LostCluster(cluster, world);
  }

  async completeSurvivors(): Promise<void> {
    const { judge, survivors, consume } = this.world;
    for (const from of survivors) {
      for (const to of survivors) if (to !== from) await this.#sendCopies(from, to);
    }
    for (const survivor of survivors) {
      await consume(survivor);
      judge.checkCompleted(survivor.name, this.cluster.name);
    }
  }

  /** The cluster has its own messages before its producers start, as `sendCopiesOf` asks. */
  async rebuild(): Promise<void> {
    const { cluster, world } = this;
    world.endFaults();
    await this.completeSurvivors();
    cluster.takeSetup(await world.replaceStore(cluster.name));
    await cluster.open();
    await world.createTopics(cluster);
    for (const from of world.survivors) await this.#sendCopies(from, cluster);
    await world.consume(cluster);
    world.judge.checkCompleted(cluster.name, cluster.name);
  }

  /** The first call meets the faults of the history. Like an operator, the test repeats the call until it is complete. */
  async #sendCopies(from: BrokerCluster, to: BrokerCluster): Promise<void> {
    const name = `\`sendCopiesOf("${this.cluster.name}")\` from ${from.name} to ${to.name}`;
    let problem: string | undefined = 'does not return';
    const attempt = async () => {
      try {
        const [sent] = (await from.regions?.sendCopiesOf(this.cluster.name, { peer: to.name })) ?? [];
        problem = sent?.isComplete ? undefined : `is not complete: ${sent?.problems.join(' ')}`;
      } catch (error) {
        problem = `fails: ${messageOf(error)}`;
      }
    };
    if (from.regions === undefined) throw new BrokenInvariant(`tags: the store of ${from.name} has no \`keepsTags\``);
    let call = watched(attempt());
    await this.world.until(() => {
      if (problem === undefined) return undefined;
      if (call.isSettled()) {
        this.world.endFaults();
        call = watched(attempt());
      }
      return `progress: ${name} ${problem}`;
    });
  }
}
