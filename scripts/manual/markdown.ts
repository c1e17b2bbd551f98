/** Reads the text of a page, for the checks of today's manual and of that of the last release. */

/** A fenced block of a page. */
export interface Block {
  /** The page and the line, such as `README.md:12`. */
  readonly place: string;
  readonly text: string;
  /** True if the comment `<!-- compile only: REASON -->` precedes the block. */
  readonly isCompileOnly: boolean;
  /** The file that the comment `<!-- excerpt: PATH -->` before the block names. */
  readonly excerptOf: string | undefined;
  /** The block that follows after the words "It prints:". */
  readonly output: string | undefined;
}

const FENCED = /^(?<indent> *)```(?<language>\w*)\n(?<text>.*?)^ *```$/gms;

export function blocksIn(page: string, source: string, language: string): Block[] {
  return [...source.matchAll(FENCED)]
    .filter(({ groups }) => groups?.language === language)
    .map(({ 0: whole, index, groups }) => ({
      place: `${page}:${source.slice(0, index).split('\n').length}`,
      text: (groups?.text ?? '').replace(new RegExp(`^${groups?.indent}`, 'gm'), ''),
      isCompileOnly: /<!-- compile only: [^\n]+ -->\s*(?:<!-- file: .+ -->\s*)?$/.test(source.slice(0, index)),
      excerptOf: /<!-- excerpt: (\S+) -->\s*$/.exec(source.slice(0, index))?.[1],
      output: /^\s*It prints:\s*```\w*\n(.*?)```/s.exec(source.slice(index + whole.length))?.[1],
    }));
}

/** The text of a page without its fenced blocks. */
export function proseIn(source: string): string {
  return source.replace(FENCED, '');
}

/** The sections whose headings begin with these marks, by their titles. */
export function sectionsOf(text: string, marks: string): Map<string, string> {
  const sections = text.split(new RegExp(`^${marks} `, 'm')).slice(1);
  return new Map(
    sections.map((section) => {
      const [title = '', ...lines] = section.split('\n');
      return [title.replace(' (unreleased)', ''), lines.join('\n').trim()];
    }),
  );
}
