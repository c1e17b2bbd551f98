/** The terminal of the user, if there is one. */
import { createInterface } from 'node:readline';
import type { Print } from './output.js';

export interface Terminal {
  /** Asks a question, and returns true for yes. Undefined without a terminal. */
  readonly confirm: ((question: string) => Promise<boolean>) | undefined;
  /** Empties the screen, if the output goes to one. */
  readonly clear: () => void;
}

const CLEAR_SCREEN = '\x1b[H\x1b[2J\x1b[3J';

export function processTerminal(): Terminal {
  const { stdout, stderr } = process;
  return {
    confirm: stdout.isTTY && stderr.isTTY && process.stdin.isTTY ? confirm : undefined,
    clear: () => void (stdout.isTTY && stdout.write(CLEAR_SCREEN)),
  };
}

async function confirm(question: string): Promise<boolean> {
  const lines = createInterface({ input: process.stdin, terminal: false });
  process.stderr.write(`${question} [y/N] `);
  try {
    for await (const answer of lines) return /^y(es)?$/i.test(answer.trim());
    return false;
  } finally {
    lines.close();
  }
}

/**
 * Writes the characters that a terminal would obey, or that reorder a line, as `\u001b`. Names and the answers of servers can
 * have them. JSON keeps its value.
 */
export function harmless(output: Print): Print {
  const escaped = (text: string) =>
    text.replace(
      /[^\P{Cc}\n]|[\p{Bidi_Control}\p{Zl}\p{Zp}]/gu,
      (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
    );
  return { log: (text: string) => output.log(escaped(text)), error: (text: string) => output.error(escaped(text)) };
}
