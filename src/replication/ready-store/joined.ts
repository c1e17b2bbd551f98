/** Joins the calls of many topics into few statements. A call waits only for the end of the present turn, or for a free statement. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Part, Statements } from './database.js';

/** With two statements of a kind, the database works on one while this process works on the other. */
const STATEMENTS_AT_ONCE = 2;
const CALLS_PER_STATEMENT = 128;
/** A statement takes no more calls once their frames have this size. */
const WRITE_BYTES = 4 * 2 ** 20;

export const TOPICS_AT_ONCE = STATEMENTS_AT_ONCE * CALLS_PER_STATEMENT;

/** The statements, each for one element. */
export type Calls = {
  readonly [Name in keyof Statements]: (
    input: Parameters<Statements[Name]>[0][number],
  ) => Promise<Awaited<ReturnType<Statements[Name]>>[number]>;
};

export function joinedCalls(statements: Statements): Calls {
  return {
    heads: joined((queries) => statements.heads(queries)),
    records: joined((keys) => statements.records(keys)),
    runs: joined((queries) => statements.runs(queries)),
    ends: joined((queries) => statements.ends(queries)),
    write: joined((changes) => statements.write(changes), frameBytesOf),
    append: joined((appends) => statements.append(appends), frameBytesOf),
  };
}

function frameBytesOf({ parts }: { readonly parts: readonly Part[] }): number {
  return parts.reduce((sum, { frames }) => sum + frames.length, 0);
}

interface Call<Input, Result> {
  readonly input: Input;
  resolve(result: Result): void;
  reject(error: unknown): void;
}

/** If `run` returns fewer results than it has inputs, the other inputs go into the next statement. */
function joined<Input, Result>(
  run: (inputs: readonly Input[]) => Promise<readonly Result[]>,
  bytesOf: (input: NoInfer<Input>) => number = () => 0,
): (input: Input) => Promise<Result> {
  const waiting: Call<Input, Result>[] = [];
  let running = 0;

  function takeGroup(): Call<Input, Result>[] {
    let count = 0;
    let bytes = 0;
    for (const { input } of waiting) {
      count++;
      bytes += bytesOf(input);
      if (count === CALLS_PER_STATEMENT || bytes >= WRITE_BYTES) break;
    }
    return waiting.splice(0, count);
  }

  async function runGroup(group: readonly Call<Input, Result>[]): Promise<void> {
    try {
      const results = await run(group.map(({ input }) => input));
      for (const [i, result] of results.entries()) group[i]?.resolve(result);
      waiting.unshift(...group.slice(results.length));
    } catch (error) {
      for (const { reject } of group) reject(error);
    }
  }

  async function work(): Promise<void> {
    running++;
    while (waiting.length > 0) {
      await nextTurn();
      const group = takeGroup();
      if (group.length > 0) await runGroup(group);
    }
    running--;
  }

  return (input) =>
    new Promise((resolve, reject) => {
      waiting.push({ input, resolve, reject });
      if (running < STATEMENTS_AT_ONCE) void work();
    });
}
