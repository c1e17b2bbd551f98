/** The program with one mirror under a quota, on the model of two clusters. */
import { expect, it } from 'vitest';
import { Program } from '../../../../src/pulsar/cli/commands/run/program.js';
import { runCommand } from '../../../sweep/command.js';
import { connectTo } from '../../../world/stories/command-line.js';
import { NAMESPACE, onStage, type Stage, type StageOptions } from '../stage.js';
import { Site, wait } from './standby-stage.js';

export const has = (text: string) => expect.stringContaining(text);
export const selecting = (...subscriptions: string[]) => ({
  classicTopics: { [`${NAMESPACE}/*`]: { subscriptions, active: 'a' } },
});
export const SYNCED = selecting('billing');

export function startProgram(file: object, log: string[] = []): Program {
  const { config, clusters } = connectTo(['a', 'b'], file);
  const program = new Program(config, clusters, (line) => void log.push(line));
  program.start();
  return program;
}

/** `billing` is active on `a`, and isthmus has created its mirror on `b`. */
export class Scene {
  readonly active: Site;
  readonly standby: Site;
  /** The log of the program that `restart` starts. */
  readonly log: string[] = [];
  private file: object = SYNCED;
  private program: Program | undefined;

  constructor(readonly stage: Stage) {
    this.active = new Site(stage.broker('a'));
    this.standby = new Site(stage.broker('b'));
  }

  get status() {
    return this.program?.status() ?? expect.unreachable();
  }

  get codes(): readonly string[] {
    return this.status.problems?.map(({ code }) => code) ?? [];
  }

  get loggedAsGivenUp(): number {
    const counts = this.log.map((line) => Number(/has given up entries .*: (\d+)/.exec(line)?.[1] ?? 0));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  async restart(file = this.file): Promise<void> {
    await this.stop();
    this.file = file;
    this.program = startProgram(file, this.log);
    await wait(25);
  }

  async stop(): Promise<void> {
    await this.program?.stop();
    this.program = undefined;
  }

  /** Sets the quota of the standby so that its first partition uses this fraction of it. */
  limit(used: number, policy = 'producer_exception'): void {
    const limitSize = Math.round(this.stage.topic('b').quotas.backlogBytes / used);
    this.standby.setPolicies({ backlogQuota: { limitSize, limitTime: -1, policy } });
  }

  /** Leaves the mirror with the only copies of some messages in each partition. */
  async orphan(...counts: number[]): Promise<void> {
    for (const [partition, count] of counts.entries()) await this.stage.write('a', count, partition);
    for (const partition of this.active.partitions) partition.unsubscribe('billing');
  }

  async isthmus(line: string, config = this.file, answer?: boolean): Promise<readonly [unknown, string]> {
    const { exit, lines } = await runCommand(this.stage, { line, config, ...(answer !== undefined && { answer }) });
    return [exit, lines.join(' ')];
  }
}

export function story(title: string, options: StageOptions, script: (scene: Scene) => Promise<void>): void {
  it(title, () =>
    onStage(options, async (stage) => {
      const scene = new Scene(stage);
      scene.active.subscribe();
      scene.standby.setPolicies({ backlogQuota: { limitSize: 1e6, limitTime: -1, policy: 'producer_exception' } });
      await scene.restart();
      await script(scene);
    }),
  );
}
