/** Applies the upgrade steps of deliberate breaks to the documents of the last release, as a user applies them to a program. */
import { sectionsOf } from '../manual/markdown.js';
import type { Documents } from './documents.js';

export interface Edit {
  /** The pages, example files or files in `deploy`, by their paths in the last release. */
  readonly files: readonly string[];
  /** Each occurrence is replaced. Each of the files must have one. */
  readonly from: string;
  readonly to: string;
}

export interface Break {
  /** Words of the step, which the changelog must have under "Upgrading". */
  readonly step: string;
  readonly edits: readonly Edit[];
}

export function upgraded(documents: Documents, breaks: readonly Break[]): Documents {
  const result = new Map(documents);
  for (const { files, from, to } of breaks.flatMap(({ edits }) => edits)) {
    for (const path of files) {
      const text = result.get(path);
      if (text !== undefined) result.set(path, text.split(from).join(to));
    }
  }
  return result;
}

/** The steps that the changelog lacks after `lastVersion`, and the edits that find nothing to replace. */
export function faultsOfBreaks(
  breaks: readonly Break[],
  documents: Documents,
  changelog: string,
  lastVersion: string,
): string[] {
  const announced = upgradingSince(changelog, lastVersion);
  return breaks.flatMap(({ step, edits }) => [
    ...(step.trim() !== '' && announced.includes(oneLine(step))
      ? []
      : [`the step "${step}" is not in the changelog, under "Upgrading" of a version after ${lastVersion}`]),
    ...edits.flatMap(({ files, from }) =>
      files
        .filter((path) => documents.get(path)?.includes(from) !== true)
        .map((path) => `the step "${step}" replaces "${from}", which ${path} of ${lastVersion} does not have`),
    ),
  ]);
}

function upgradingSince(changelog: string, lastVersion: string): string {
  const versions = [...sectionsOf(changelog, '##')];
  const last = versions.findIndex(([version]) => version === lastVersion);
  if (last === -1) throw new Error(`the changelog has no section for the last release, ${lastVersion}`);
  const texts = versions
    .slice(0, last)
    .flatMap(([, text]) => [...sectionsOf(text, '###').values()])
    .flatMap((part) => [...sectionsOf(part, '####')])
    .filter(([heading]) => heading.startsWith('Upgrading'))
    .map(([, text]) => text);
  return oneLine(texts.join(' '));
}

function oneLine(text: string): string {
  return text.replace(/\s+/g, ' ');
}
