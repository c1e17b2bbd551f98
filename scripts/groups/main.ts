/** Runs one choice of a group of scripts. Without a choice, or with a wrong one, it lists the choices and fails. */
import { spawn } from 'node:child_process';
import { type Choice, choicesOf, GROUPS } from './choices.js';

const [group = '', name, ...args] = process.argv.slice(2);
const choices = choicesOf(group);
if (choices === undefined) throw new Error(`"${group}" is no group: they are ${Object.keys(GROUPS).join(', ')}`);

const choice = choices.get(name ?? '');
if (choice !== undefined) run(choice);
else {
  if (name !== undefined) console.error(`"${name}" is no choice of ${group}`);
  console.error(`npm run ${group} -- CHOICE [ARGUMENT...]`);
  for (const [one, { about }] of choices) console.error(`  ${one.padEnd(15)} ${about}`);
  process.exitCode = 2;
}

function run({ command }: Choice): void {
  const child = spawn([command, ...args.map(quoted)].join(' '), { shell: true, stdio: 'inherit' });
  // The command may have servers to stop, so this process waits for it. The terminal sends Ctrl-C to both.
  process.on('SIGINT', () => undefined);
  process.on('SIGTERM', () => child.kill());
  child.on('exit', (code) => {
    process.exitCode = code ?? 1;
  });
}

function quoted(argument: string): string {
  return process.platform === 'win32'
    ? `"${argument.replaceAll('"', '""')}"`
    : `'${argument.replaceAll("'", "'\\''")}'`;
}
