/** Finds what the files in `deploy` give to the program, and what they read from it. */
import { parseAllDocuments } from 'yaml';
import type { CommandLine, Configuration } from '../manual/program-input.js';
import type { Documents } from './documents.js';

const filesOf = (documents: Documents) => [...documents].filter(([path]) => path.startsWith('deploy/'));

/** The configuration in each ConfigMap. */
export function deployedConfigurations(documents: Documents): Configuration[] {
  return filesOf(documents)
    .filter(([path]) => path.endsWith('.yaml'))
    .flatMap(([place, manifests]) =>
      parseAllDocuments(manifests).flatMap((manifest) => {
        const text = manifest.getIn(['data', 'isthmus.yaml']);
        return typeof text === 'string' ? { place, text } : [];
      }),
    );
}

/** The command of a unit file, and that of an image. */
export function deployedCommandLines(documents: Documents): CommandLine[] {
  return filesOf(documents).flatMap(([place, text]) =>
    Array.from(text.matchAll(/^(?:ExecStart=.*?\bisthmus |CMD )(.+)/gm), ([, call = '']) => ({
      place,
      args: call.match(/[^\s[\]",]+/g) ?? [],
    })),
  );
}

/** The metrics that alerts and dashboards query. */
export function deployedMetrics(documents: Documents): { readonly place: string; readonly name: string }[] {
  return filesOf(documents)
    .filter(([path]) => /\.(yaml|json)$/.test(path))
    .flatMap(([place, text]) => [...new Set(text.match(/\b(?:isthmus|pulsar)_\w+/g))].map((name) => ({ place, name })));
}
