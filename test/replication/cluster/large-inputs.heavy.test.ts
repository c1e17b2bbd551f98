import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import type { INPUTS } from './large-inputs.js';

const PROGRAM = fileURLToPath(new URL('large-inputs.ts', import.meta.url));

const refused = (text: string) => ({ error: expect.stringContaining(text) });
const answered = (...texts: string[]) => ({ answers: texts.map((text) => expect.stringContaining(text)) });

const OUTCOMES = {
  'deep lists': refused('at most 64 levels'),
  'too many objects': refused('too many values'),
  'too many classes': refused('too many values'),
  'a long name': refused('a text of 30000000 characters'),
  'a text as the request of a job': answered('must be an object'),
  'many lists of generations': refused('4096 jobs listGenerations'),
  'too many runs': refused('200000 runs'),
  'many incomplete messages': answered('2500000 incomplete messages'),
  'many ancestors': answered('at most 65536 ancestors'),
  'many sources that overlap all segments': answered('overlaps of a source and a segment'),
  'many describes of a wide topic': answered('busy', 'described'),
  'many describes of a topic with many buckets': answered('busy', 'described'),
  'many creations of wide topics': answered('busy', 'described'),
  'the most objects': answered('alive'),
  'the most lists': answered('alive'),
  'the most fractions': answered('alive'),
  'the most texts': answered('alive'),
  'the most classes': answered('alive'),
  'the most indexes': answered('alive'),
  'the most runs': answered('stored'),
  'the creation of the widest topic': answered('described'),
  'a response with too many objects': refused('too many values'),
  'a response with a text as the result of an exchange': answered('the result of the exchange'),
  'the response for the widest topic': answered('described'),
} satisfies Record<keyof typeof INPUTS, object>;

describe('a large request or response in a heap of 256 MB', () => {
  it.each(Object.entries(OUTCOMES))(
    'the process survives %s, and answers or refuses the input',
    async (name, outcome) => {
      const flags = ['--max-old-space-size=256', '--import', 'tsx', PROGRAM, name];
      const { stdout } = await promisify(execFile)(process.execPath, flags, { timeout: 100_000 });
      expect(JSON.parse(stdout)).toEqual(outcome);
    },
  );
});
