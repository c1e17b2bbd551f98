/** Plants breaks in copies of the built package. The guard of the documented programs must find each. Needs `npm run build`. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { BREAKS } from '../../../scripts/documented-programs/breaks.js';
import { guard } from '../../../scripts/documented-programs/guard.js';
import { installToday } from '../../../scripts/documented-programs/project.js';
import { openLastRelease, type Release } from '../../../scripts/documented-programs/release.js';
import type { Break } from '../../../scripts/documented-programs/upgrade.js';

const TIMEOUT_MS = 900_000;

let scratch: string;
let release: Release;

beforeAll(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'isthmus-planted-'));
  installToday(join(scratch, 'today'));
  // Otherwise, the compiler would find in the original what a copy lacks.
  renameSync(join(scratch, 'today/node_modules/isthmus'), join(scratch, 'original'));
  release = await openLastRelease(join(scratch, 'release'));
}, TIMEOUT_MS);

afterAll(() => rmSync(scratch, { recursive: true }));

/** A project with its own copy of today's package. It finds the other packages in the folder above. */
function copyOfPackage() {
  const project = mkdtempSync(join(scratch, 'today/planted-'));
  const installed = join(project, 'node_modules/isthmus');
  cpSync(join(scratch, 'original'), installed, { recursive: true });
  const files = readdirSync(installed, { recursive: true, encoding: 'utf8' });
  return {
    /** Replaces a text in each file whose path matches. */
    replace(paths: RegExp, from: RegExp, to: string): void {
      const matching = files.filter((path) => paths.test(path)).map((path) => join(installed, path));
      const changed = matching.filter((file) => readFileSync(file, 'utf8').search(from) !== -1);
      expect(changed, `files with ${from}`).not.toEqual([]);
      for (const file of changed) writeFileSync(file, readFileSync(file, 'utf8').replace(from, to));
    },
    announce({ step }: Break): void {
      this.replace(/^CHANGELOG\.md$/, /^#### Upgrading.*/m, `$&\n\n${step}`);
    },
    /** Returns undefined if the guard passes. */
    async firstFault(...breaks: readonly Break[]): Promise<string | undefined> {
      for await (const fault of guard(project, release, [...BREAKS, ...breaks], () => undefined)) return fault;
      return undefined;
    },
  };
}

const CODE = /^dist\/.*\.(js|d\.ts)$/;

describe('the guard of the documented programs', { timeout: TIMEOUT_MS }, () => {
  it('the guard passes with the package as it is', async () => {
    expect(await copyOfPackage().firstFault()).toBeUndefined();
  });

  const PLANTS = [
    {
      change: 'a name that an example imports is removed',
      plant: [/^dist\/(supervisor\/)?adapters\/memory\/index\.(js|d\.ts)$/, /\bMemoryTopic\b,?(?=[\w\s,]*\})/g, ''],
      fault: /has no exported member (named )?'MemoryTopic'/,
    },
    {
      change: 'a name that only the text of a page shows is removed',
      plant: [/^dist\/modules\/join-lattice\/index\.(js|d\.ts)$/, /\bparseShape\b,?/g, ''],
      fault: /\.md, in its text: .*has no exported member (named )?'parseShape'/,
    },
    {
      change: 'an entry point is removed from the export map',
      plant: [/^package\.json$/, /"\.\/merge-rule"/, '"./merging"'],
      fault: /Cannot find module 'isthmus\/merge-rule'/,
    },
    {
      change: 'a signature is narrowed',
      plant: [CODE, /function hashKey\(key: Uint8Array \| string\)/, 'function hashKey(key: string)'],
      fault: /^examples\/.*: Argument of type 'Uint8Array.*' is not assignable to parameter of type 'string'/,
    },
    {
      change: 'a setting that only the reference shows is renamed',
      plant: [CODE, /\bcompressParts\b/g, 'compressPieces'],
      fault: /^docs\/reference\/settings\.md: there is no setting topics\.compressParts$/,
    },
    {
      change: 'a value in a documented configuration is renamed',
      plant: [CODE, /"positions"/g, '"places"'],
      fault: /\.md:\d+: with this configuration, isthmus run ends with 2:\n.*audit: .*positions/,
    },
    {
      change: 'an option is renamed',
      plant: [CODE, /"fail-on"/g, '"fail-at"'],
      fault: /^docs\/reference\/commands\.md: isthmus status has no option --fail-on$/,
    },
    {
      change: 'a value in a documented command line is refused',
      plant: [CODE, /choices: \["text", "json"\]/g, 'choices: ["text", "lines"]'],
      fault: /^deploy\/.*: isthmus run --log json.* ends with 2:/,
    },
    {
      change: 'a metric of the alerts is renamed',
      plant: [/^docs\/reference\/metrics\.md$/, /`isthmus_problem`/g, '`isthmus_trouble`'],
      fault: /^deploy\/alerts\.yaml: there is no metric isthmus_problem$/,
    },
    {
      change: 'a metric of the alerts for clusters is renamed',
      plant: [/^docs\/library\/replicate-cluster\.md$/, /`isthmus\.peer\.topics`/g, '`isthmus.peer.streams`'],
      fault: /^deploy\/cluster-alerts\.yaml: there is no metric isthmus_peer_topics$/,
    },
    {
      change: 'a function that a snippet calls has another result',
      plant: [CODE, /^function formatShape\(\w+\) \{/m, '$& return "other";'],
      fault: /\.md:\d+: the snippet prints\n.*other.*but its page shows/s,
    },
    {
      change: 'a function that only an example calls has another result',
      plant: [CODE, /^function byKeyBytes\(\w+\) \{/m, '$& return () => 0;'],
      fault: /^examples\/guide\/partitions\.ts prints\n.*: 0\nbut on .*, it prints\n.*: 1\n$/,
    },
  ] as const;

  it.each(PLANTS.map((one) => [one.change, one] as const))('the guard fails when %s', async (_, { plant, fault }) => {
    const [paths, from, to] = plant;
    const copy = copyOfPackage();
    copy.replace(paths, from, to);
    expect(await copy.firstFault()).toMatch(fault);
  });

  function renaming(from: string, to: string): Break {
    const files = [...release.documents].filter(([, text]) => text.includes(from)).map(([path]) => path);
    return { step: `Rename ${from} to ${to}`, edits: [{ files, from, to }] };
  }

  it('a renamed function passes with its step, but only when the changelog has the step too', async () => {
    const copy = copyOfPackage();
    const step = renaming('joinShapes', 'uniteShapes');
    copy.replace(CODE, /\bjoinShapes\b/g, 'uniteShapes');
    expect(await copy.firstFault()).toMatch(/'joinShapes'/);
    expect(await copy.firstFault(step)).toMatch(/^the step "Rename joinShapes to uniteShapes" is not in the changelog/);
    copy.announce(step);
    expect(await copy.firstFault(step)).toBeUndefined();
  });

  it('the guard fails for a step that no program needs', async () => {
    const copy = copyOfPackage();
    const step = renaming('parseShape', 'readShape');
    copy.announce(step);
    expect(await copy.firstFault(step)).toMatch(/^the step "Rename parseShape to readShape" is not needed/);
  });
});
