/** Builds a private copy of the program for fault runs. To test the judge, it can put defects into that copy. */
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'tsup';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** The statement with which the Pulsar adapter sends a copy. */
const SEND = 'this.add(buffers, this.onResult);';

/** Statements that run before `SEND`. Each hits one send in 200. */
export const DEFECTS = {
  /** Sends a marker in place of the copy. The broker answers it with a receipt, and no consumer gets it. */
  loss: `if (globalThis.sends % 200 === 50) buffers = encodeMessage(new Uint8Array(0), {
    outer: { producerName: 'defect', sequenceId: 0n, publishTimeMs: 1, markerType: 1000 }, stamp: false });`,
  duplicate: 'if (globalThis.sends % 200 === 150) this.add(buffers, () => undefined);',
} as const;

export type Defect = keyof typeof DEFECTS;

/** Returns the path of the program's main file in `folder`. */
export async function buildProgram(folder: string, defects: readonly Defect[]): Promise<string> {
  await build({ silent: true, clean: false });
  const dist = join(folder, 'dist');
  cpSync(join(ROOT, 'dist'), dist, { recursive: true, filter: (file) => !file.endsWith('.d.ts') });
  cpSync(join(ROOT, 'package.json'), join(folder, 'package.json'));
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  if (defects.length > 0) putDefects(dist, defects);
  return join(dist, 'cli/index.js');
}

function putDefects(dist: string, defects: readonly Defect[]): void {
  const files = readdirSync(dist, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.js'))
    .map((name) => join(dist, name))
    .filter((file) => readFileSync(file, 'utf8').includes(SEND));
  if (files.length === 0) throw new Error(`the built program has no statement "${SEND}"; update SEND in program.ts`);
  const statements = ['globalThis.sends = (globalThis.sends ?? 0) + 1;', ...defects.map((one) => DEFECTS[one]), SEND];
  for (const file of files) writeFileSync(file, readFileSync(file, 'utf8').replace(SEND, statements.join('\n')));
}
