/** The operator does what the status of each installation says about mirrors. A script runs the commands, so each question stays without an answer. */

import type { SupervisorStatus } from '../../../../src/index.js';
import { parseCall } from '../../../../src/pulsar/cli/arguments.js';
import { operate } from '../../../../src/pulsar/cli/commands/operate.js';
import { parseConfig } from '../../../../src/pulsar/cli/config/index.js';
import { adminUrlOf } from '../../actors/product.js';
import { serviceUrlOf } from '../../broker/connection.js';
import { partitionsOf } from '../disks.js';
import type { Installation } from '../product.js';
import type { World } from '../world.js';

export type Problem = SupervisorStatus['problems'][number];

/** The operator tries an advice again after this time, if the status still has it. */
const AGAIN_MS = 40_000;

export const advisesRemoval = ({ command, remedy }: Problem): boolean =>
  command?.[0] === 'end' || remedy.includes('unsubscribe');

/** True if the advice holds only for a subscription that no application needs. */
export const isConditional = ({ remedy }: Problem): boolean => /if no application/i.test(remedy);

export class ObedientOperator {
  private readonly triedAtMs = new Map<string, number>();

  /** `isNeeded` says whether an application uses a subscription on a cluster. The operator asks that only if the advice does. */
  constructor(
    private readonly world: World,
    private readonly isNeeded: (place: Problem['place']) => boolean,
  ) {}

  /** `onEnd` is called when the advised command has ended. */
  follow(installation: Installation, problem: Problem, onEnd?: () => void): void {
    const { world, triedAtMs } = this;
    const { command, remedy, place } = problem;
    const key = JSON.stringify([installation.settings(), command ?? [remedy, place]]);
    if (world.operator.running > 0 || world.loop.nowMs - (triedAtMs.get(key) ?? 0) < AGAIN_MS) return;
    if (!advisesRemoval(problem) && command?.[0] !== 'accept-loss') return;
    if (isConditional(problem) && this.isNeeded(place)) return;
    triedAtMs.set(key, world.loop.nowMs);
    world.loop.trace(() => `the operator reads: ${problem.cause}: ${remedy}`);
    world.count(`advice:${command?.[0] ?? 'unsubscribe'}`);
    if (command === undefined) this.unsubscribe(place);
    else this.run(installation, command, onEnd);
  }

  /** Runs a command line with the file and the token of an installation. */
  run(installation: Installation, words: readonly string[], onEnd?: () => void): void {
    const { world } = this;
    const work = (process: string) => {
      const say = (text: string) => world.loop.trace(() => `${process} says: ${text}`);
      const invocation = {
        call: parseCall(words, {}),
        print: { log: say, error: say },
        terminal: { confirm: undefined, clear: () => undefined },
        stopped: async () => undefined,
      };
      return operate(invocation, this.configOf(installation, process), installation.connect(process));
    };
    // The judges demand that a process named `verify` changes nothing.
    world.operator.run(words.includes('--repair') ? 'repair' : (words[0] ?? ''), work, (code, error) => {
      if (code === undefined) world.report('progress: command', `${words.join(' ')} fails with ${error}`);
      else world.count(`${words[0]}:exits with ${code}`);
      onEnd?.();
    });
  }

  private unsubscribe({ topic = '', to = '', subscription = '' }: Problem['place']): void {
    for (const partition of partitionsOf(this.world.broker(to), topic)) partition.unsubscribe(subscription);
  }

  private configOf(installation: Installation, name: string) {
    const clusters = this.world.mix.clusters.map((one) => [
      one,
      { serviceUrls: serviceUrlOf(one), adminUrls: adminUrlOf(one) },
    ]);
    const { stateNamespace } = installation;
    const { classicTopics } = installation.settings();
    const text = JSON.stringify({ clusters: Object.fromEntries(clusters), stateNamespace, classicTopics });
    return { ...parseConfig(text, 'isthmus.json'), name };
  }
}
