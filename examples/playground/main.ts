/** Builds the playground as one HTML file, `dist/playground.html`, and opens it. With `--build`, only builds it. */
import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build, type Rolldown } from 'vite';

const here = fileURLToPath(new URL('.', import.meta.url));
const root = fileURLToPath(new URL('../..', import.meta.url));
const file = `${root}dist/playground.html`;

const [output] = (await build({
  configFile: false,
  root,
  logLevel: 'error',
  resolve: { alias: { 'isthmus/core': `${root}src/supervisor/core/index.ts` } },
  build: { write: false, target: 'es2022', lib: { entry: `${here}page.ts`, formats: ['iife'], name: 'playground' } },
})) as Rolldown.RolldownOutput[];
const code = output?.output.map((chunk) => (chunk.type === 'chunk' ? chunk.code : '')).join('') ?? '';
const page = readFileSync(`${here}page.html`, 'utf8');
mkdirSync(`${root}dist`, { recursive: true });
writeFileSync(
  file,
  page.replace(
    '<script src="page.ts"></script>',
    () => `<script>${code.replaceAll('</script', '<\\/script')}</script>`,
  ),
);
console.log(`the playground is in ${file}`);

if (!process.argv.includes('--build')) {
  const opener = { darwin: 'open', win32: 'explorer' }[process.platform as string] ?? 'xdg-open';
  const opening = spawn(opener, [file], { stdio: 'ignore', detached: true });
  opening.on('error', () => console.log('open this file in a browser'));
  opening.unref();
}
