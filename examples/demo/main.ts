/**
 * Runs the demo. It starts the process of `run.ts`, kills it twice with SIGKILL, and restarts it each time. The data is in
 * `demo-data`. If the demo itself is killed, its next start continues from there.
 */
import { fork } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { tell } from './screen.js';

const FOLDER = 'demo-data';
const RUN = fileURLToPath(new URL('./run.ts', import.meta.url));

/** The kill schedule: the printed number of a step, and the delay in milliseconds from the start of that step. */
const KILLS: readonly { readonly step: number; readonly afterMs: number }[] = [
  { step: 3, afterMs: 400 },
  { step: 4, afterMs: 500 },
];

if (existsSync(FOLDER)) console.log(`continuing an earlier demo that was killed (remove ${FOLDER} to start again)`);

let lives = 0;
const kills = [...KILLS];
for (;;) {
  const end = await live();
  if (end !== 'killed') {
    process.exitCode = end;
    break;
  }
}

/** Runs the process until it ends. Returns its exit code, or `killed` if the demo has killed it. */
function live(): Promise<number | 'killed'> {
  lives++;
  const child = fork(RUN, [FOLDER], {
    execArgv: process.execArgv,
    env: { ...process.env, ISTHMUS_DEMO_LIVES: String(lives) },
  });
  let dying: NodeJS.Timeout | undefined;
  child.on('message', (step) => {
    const [kill] = kills;
    if (kill === undefined || dying !== undefined || step !== kill.step) return;
    dying = setTimeout(() => {
      kills.shift();
      child.kill('SIGKILL');
    }, kill.afterMs);
  });
  return new Promise((resolve) => {
    child.on('exit', (code, signal) => {
      clearTimeout(dying);
      if (signal !== 'SIGKILL') return resolve(code ?? 1);
      tell('   kill -9! The process dies in the middle of its work. A new one continues from the disk.');
      resolve('killed');
    });
  });
}
