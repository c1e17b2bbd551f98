/** Reads the comments on the members of a table, a list or a union in the source. */
import { read } from '../manual.js';

export interface Explanation {
  readonly meaning: string;
  /** The part of the comment after `Do:`. */
  readonly advice: string | undefined;
}

/** The members of the declaration `name`, in their order. Each must have a comment. */
export function explanationsIn(file: string, name: string): Map<string, Explanation> {
  const [, declaration] =
    new RegExp(`^export (?:const|type) ${name} =(.*?);\\n(?:\\n|$(?![^]))`, 'ms').exec(read(file)) ?? [];
  if (declaration === undefined) throw new Error(`${file} does not declare ${name}`);
  const members = declaration.matchAll(
    /^ {2}(?:\/\*\*((?:(?!\*\/).)*)\*\/\n {2})?(?:\| )?(?:\{\s*readonly for: )?'?(\w+)/gms,
  );
  return new Map(
    Array.from(members, ([, comment, member = '']) => {
      if (comment === undefined) throw new Error(`${member} in ${file} needs a comment with its meaning`);
      const [meaning = '', advice] = comment
        .replace(/\n\s*\*?/g, '')
        .trim()
        .split(' Do: ');
      return [member, { meaning, advice }];
    }),
  );
}
