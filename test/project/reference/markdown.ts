/** Writes the parts of the reference as Markdown. */

export type Row = readonly string[];

export const code = (text: string): string => `\`${text}\``;

export const sentence = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1).replace(/\.$/, '')}.`;

export function table(head: Row, rows: readonly Row[]): string {
  const line = (row: Row) => `| ${row.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [head, head.map(() => '---'), ...rows].map(line).join('\n');
}

/** Replaces what stands between each `<!-- generated: NAME -->` and `<!-- end -->` of a page. */
export function fill(page: string, parts: Readonly<Record<string, string>>): string {
  const left = new Map(Object.entries(parts));
  const filled = page.replace(/(<!-- generated: (\w+) -->\n).*?(?=<!-- end -->)/gs, (_, mark: string, name: string) => {
    const part = left.get(name);
    if (!left.delete(name)) throw new Error(`the page has a mark for ${name}, which nothing generates`);
    return `${mark}\n${part}\n\n`;
  });
  if (left.size > 0) throw new Error(`the page has no mark for ${[...left.keys()].join(', ')}`);
  return filled;
}
