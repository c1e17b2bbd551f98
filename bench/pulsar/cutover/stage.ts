/** Real brokers, of which all but the first are 80 ms away from isthmus, and commands that are timed on them. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { routing } from '../../../scripts/chaos/routing.js';
import { type Broker, type Brokers, startNamed } from '../../../scripts/real-brokers/brokers.js';
import { installedIn } from '../../../scripts/real-brokers/replicator.js';
import { peakMemory } from '../cpu.js';
import { Network } from '../network.js';
import type { Closers } from '../testbed.js';

const ROUND_TRIP_MS = 80;

export const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
export const say = (text: string): void => console.log(`${seconds(performance.now()).padStart(8)}  ${text}`);

export class Stage {
  private constructor(
    readonly brokers: readonly Broker[],
    readonly routes: Readonly<Record<number, number>>,
    readonly network: Network,
  ) {}

  static async start(versions: Readonly<Record<string, 4 | 5>>, closers: Closers): Promise<Stage> {
    const brokers = await startNamed(Object.keys(versions), (index) => ({
      optimised: true,
      version: Object.values(versions)[index] ?? 5,
      settings: { scalableTopicAutoScaleEnabled: false },
    }));
    return Stage.around(brokers, closers);
  }

  static async around(brokers: Brokers, closers: Closers): Promise<Stage> {
    closers.push(() => brokers.stop());
    const network = new Network();
    closers.push(() => network.stop());
    const routes: Record<number, number> = {};
    for (const url of brokers.all.slice(1).flatMap(({ serviceUrl, adminUrl }) => [serviceUrl, adminUrl])) {
      const port = Number(new URL(url).port);
      routes[port] = await network.relayTo(port);
    }
    await network.setRoundTrip(ROUND_TRIP_MS);
    return new Stage(brokers.all, routes, network);
  }

  /** Runs a command over the link. Rejects if it fails. */
  async command(
    isthmus: { readonly file: string; readonly program?: string },
    words: readonly string[],
    onLine: (line: string, pid: number | undefined) => void = say,
  ) {
    const { args, env } = routing(this.routes);
    const { program = join(installedIn(), 'node_modules/isthmus/dist/cli/index.js') } = isthmus;
    const begunAtMs = performance.now();
    const child = spawn(process.execPath, [...args, program, ...words, '--config', isthmus.file], { env });
    for (const input of [child.stdout, child.stderr])
      createInterface({ input }).on('line', (line) => onLine(line, child.pid));
    let megabytes = Number.NaN;
    const watch = setInterval(async () => {
      megabytes = (await peakMemory(child.pid)) ?? megabytes;
    }, 200);
    const [code] = await once(child, 'close').finally(() => clearInterval(watch));
    if (code !== 0) throw new Error(`isthmus ${words.join(' ')} has ended with ${code}`);
    return `the command took ${seconds(performance.now() - begunAtMs)} and at most ${Math.round(megabytes)} MB`;
  }
}
