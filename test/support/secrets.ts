/** Searches for a secret in all that a logger can print of a value. */
import { inspect } from 'node:util';

const WHOLE = { depth: null, maxArrayLength: null, maxStringLength: null } as const;

/** Like `JSON.stringify`, but continues after cycles and bigints, as the serialisers of loggers do. */
function json(value: unknown): string {
  const seen = new Set<unknown>();
  const text = JSON.stringify(value, (_, member: unknown) => {
    if (typeof member === 'bigint') return `${member}`;
    if (typeof member !== 'object' || member === null) return member;
    if (seen.has(member)) return undefined;
    seen.add(member);
    return member;
  });
  return text ?? '';
}

/** Returns an excerpt of each print of the value that contains one of the secrets, as text or as bytes. */
export function leaksOf(value: unknown, ...secrets: readonly string[]): string[] {
  const prints = [inspect(value, WHOLE), inspect(value, { ...WHOLE, showHidden: true }), json(value)];
  const spellings = secrets.flatMap((text) => [text, Buffer.from(text).toString('hex'), Buffer.from(text).join()]);
  return prints.map(withoutSpace).flatMap((print) =>
    spellings.map(withoutSpace).flatMap((spelling) => {
      const at = print.indexOf(spelling);
      return at < 0 ? [] : [print.slice(Math.max(0, at - 80), at + 20)];
    }),
  );
}

const withoutSpace = (text: string) => text.replace(/\s+/g, '');

/** Returns what a call throws or rejects with. Rejects if the call succeeds. */
export async function errorOf(call: () => unknown): Promise<unknown> {
  try {
    await call();
  } catch (error) {
    return error;
  }
  throw new Error('the call was expected to fail');
}
