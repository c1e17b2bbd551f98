/** The records in `api/VERSION`: one report of signatures for each entry point of the last release. They never change. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { sourceOf } from '../package/sources.js';
import { checkOut, installRelease, type Release, VERSIONS } from '../releases.js';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

export interface EntryPoint {
  /** The name under which programs import it, such as `isthmus/core`. */
  readonly name: string;
  /** The path of its built module without `dist` and extension, such as `core/index`. */
  readonly module: string;
  /** Likewise, the path of its source in `src`. tsc writes the declarations to this path in `dist`. */
  readonly source: string;
}

export function entryPointsOf(home: string): readonly EntryPoint[] {
  const { exports } = JSON.parse(readFileSync(join(home, 'package.json'), 'utf8')) as {
    readonly exports: Readonly<Record<string, { readonly default?: string }>>;
  };
  return Object.entries(exports).flatMap(([path, files]) => {
    const module = /^\.\/dist\/(.*)\.js$/.exec(files.default ?? '')?.[1];
    return module === undefined ? [] : [{ name: `isthmus${path.slice(1)}`, module, source: sourceOf(home, module) }];
  });
}

export function recordsFolder(release: Release): string {
  return join(ROOT, 'api', VERSIONS[release]);
}

/** Returns the declarations that a release had, by the name of the entry point. */
export function readRecords(release: Release): ReadonlyMap<string, string> {
  const folder = recordsFolder(release);
  const reports = existsSync(folder) ? readdirSync(folder).filter((file) => file.endsWith('.api.md')) : [];
  if (reports.length === 0)
    throw new Error(`${folder} has no declarations: run npm run surface -- --record ${release}`);
  return new Map(
    reports.map((file) => [
      file.replace('.api.md', '').replaceAll('.', '/'),
      readFileSync(join(folder, file), 'utf8').split(/^```(?:ts)?$/m)[1] ?? '',
    ]),
  );
}

/** Builds the declarations of a release, and writes its reports with API Extractor. */
export async function writeRecords(release: Release): Promise<void> {
  // API Extractor does not look into files under node_modules, so the installed release does not serve here.
  const home = mkdtempSync(join(tmpdir(), 'isthmus-release-'));
  try {
    await checkOut(release, home);
    symlinkSync(join(ROOT, 'node_modules'), join(home, 'node_modules'), 'junction');
    await writeReports(release, home);
  } finally {
    rmSync(home, { recursive: true, force: true });
  }
}

async function writeReports(release: Release, home: string): Promise<void> {
  const { Extractor, ExtractorConfig } = await import('@microsoft/api-extractor');
  const tsc = join(ROOT, 'node_modules/typescript/bin/tsc');
  execFileSync(process.execPath, [tsc, '-p', join(home, 'tsconfig.build.json'), '--noCheck'], { stdio: 'inherit' });
  const built = join(await installRelease(release), 'node_modules/isthmus/dist');
  const folder = recordsFolder(release);
  mkdirSync(folder, { recursive: true });
  for (const { name, module, source } of entryPointsOf(home)) {
    const main = join(home, 'dist', `${source}.d.ts`);
    const reportFileName = name.replaceAll('/', '.');
    const compilerOptions = { strict: true, module: 'NodeNext', target: 'ES2022', types: ['node'], skipLibCheck: true };
    const config = ExtractorConfig.prepare({
      configObject: {
        projectFolder: home,
        mainEntryPointFilePath: main,
        newlineKind: 'lf',
        compiler: { overrideTsconfig: { compilerOptions, files: [main] } },
        apiReport: {
          enabled: true,
          reportFileName,
          reportFolder: folder,
          reportTempFolder: home,
          includeForgottenExports: true,
        },
      },
      configObjectFullPath: undefined,
      packageJsonFullPath: join(home, 'package.json'),
    });
    const messageCallback = (message: { handled: boolean }) => {
      message.handled = true;
    };
    if (!Extractor.invoke(config, { localBuild: true, messageCallback }).succeeded)
      throw new Error(`no report of ${name}`);
    const file = join(folder, `${reportFileName}.api.md`);
    const values = (await import(pathToFileURL(join(built, `${module}.js`)).href)) as object;
    writeFileSync(file, withTypeOnlyClasses(withoutComments(readFileSync(file, 'utf8')), values));
  }
}

function withoutComments(report: string): string {
  return report.replace(/^ *(\/\/.*|\/\*\*[\s\S]*?\*\/)\n/gm, '');
}

/** API Extractor reports a class as a value even if the entry point exports only its type. */
function withTypeOnlyClasses(report: string, values: object): string {
  return report.replace(/^export class (\w+)/gm, (line, name: string) =>
    name in values ? line : `export type { ${name} };\nclass ${name}`,
  );
}

/** The differences that a later release introduced before this check existed. The changelog explains them. */
export function knownBreaks(release: Release): ReadonlySet<string> {
  const file = join(recordsFolder(release), 'known-breaks.txt');
  return new Set(existsSync(file) ? readFileSync(file, 'utf8').split('\n') : []);
}
