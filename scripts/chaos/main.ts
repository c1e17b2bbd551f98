/** `npm run chaos`: random faults on three real Pulsar clusters, judged by Pulsar's own clients. See README.md. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { javaTools } from '../real-brokers/java.js';
import { LAST_RELEASE, programOf } from '../releases.js';
import { runMoves } from './move-run.js';
import { HELP, type Options, parseOptions } from './options.js';
import { buildProgram } from './program.js';
import { runFaults } from './run.js';

async function main(args: readonly string[]): Promise<number> {
  if (args.includes('--help')) {
    console.log(HELP);
    return 0;
  }
  let options: Options;
  try {
    options = parseOptions(args);
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${HELP}`);
    return 2;
  }
  const programFolder = mkdtempSync(join(tmpdir(), 'isthmus-chaos-'));
  process.once('exit', () => rmSync(programFolder, { recursive: true, force: true }));
  const [tools, current, previous] = await Promise.all([
    javaTools(),
    buildProgram(programFolder, options.defects),
    options.kinds.includes('previousRelease') && !options.move ? programOf(LAST_RELEASE) : undefined,
  ]);
  mkdirSync(options.out, { recursive: true });
  const runs = options.seeds.map((seed) => {
    const folder = mkdtempSync(resolve(options.out, `seed-${seed}-`));
    if (options.move) return runMoves({ ...options, seed, folder }, { current });
    return runFaults({ ...options, seed, folder }, tools, { current, previous });
  });
  return (await Promise.all(runs)).every((hasPassed) => hasPassed) ? 0 : 1;
}

// Exit handlers end the child processes, and they do not run if a signal ends this process.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
process.exit(await main(process.argv.slice(2)));
