/** A correct record of the changes of a store, and the ways in which a test makes it differ. */
import type { Journal, Kind, Variant } from './setup.js';

export interface Quirks {
  /** The kinds of change that it does not record. Default: records. */
  readonly ignores?: readonly Kind[];
  /** These kinds take their number when they begin. The token is the highest committed number. */
  readonly numbersEarly?: readonly Kind[];
  /** A change is recorded before its transaction, or one statement after the commit. */
  readonly records?: 'before' | 'after';
  /** The token and the list take one statement each. */
  readonly first?: 'token' | 'list';
  /** A call deletes the changes that it names, or those up to its `since`. */
  readonly deletes?: 'named' | 'earlier';
  /** In place of the life, the token has nothing, or a count of the restores. */
  readonly prefix?: 'none' | 'restores';
  /** The changes are lost at each start, or are unknown to a second process, or come from the replica. */
  readonly keptIn?: 'process' | 'firstProcess' | 'replica';
  readonly namesOnlyLast?: boolean;
}

interface Change {
  readonly topic: string;
  readonly number: number;
}

export function journalWith(quirks: Quirks = {}): Variant['journal'] {
  const { ignores = ['other'], numbersEarly = [], records, first, deletes, keptIn } = quirks;
  return (life): Journal => {
    let changes: Change[] = [];
    let replica: Change[] | undefined;
    let [count, highest, restores] = [0, 0, 0];
    const prefix = () => `${quirks.prefix === undefined ? life() : quirks.prefix === 'restores' ? restores : ''}/`;

    function listSince(since: string | undefined, process: number): string[] | undefined {
      const seen = since?.startsWith(prefix()) ? Number(since.slice(prefix().length)) : Infinity;
      if (seen > highest) return undefined;
      if (keptIn === 'firstProcess' && process !== 1) return [];
      const named = (replica ?? changes).filter(({ number }) => number > seen);
      if (deletes !== undefined) changes = changes.filter(({ number }) => number > seen === (deletes === 'earlier'));
      return [...new Set(named.slice(quirks.namesOnlyLast ? -1 : 0).map(({ topic }) => topic))];
    }

    return {
      begin(topic, kind) {
        if (ignores.includes(kind)) return () => undefined;
        const early = numbersEarly.includes(kind) ? ++count : undefined;
        const record = () => {
          const number = early ?? ++count;
          changes.push({ topic, number });
          highest = Math.max(highest, number);
          return undefined;
        };
        if (records !== 'before') return records === 'after' ? () => record : record;
        record();
        return () => undefined;
      },
      async changes(since, statement, process) {
        await statement();
        const now = () => ({ token: `${prefix()}${highest}`, topics: listSince(since, process) });
        const result = now();
        if (first === undefined) return result;
        await statement();
        return first === 'token' ? { ...now(), token: result.token } : { ...result, token: now().token };
      },
      backUp() {
        const kept = { changes: [...changes], count, highest };
        return () => {
          ({ changes, count, highest } = kept);
          restores++;
        };
      },
      take(event) {
        if (keptIn === 'process' && event === 'start') [changes, count, highest] = [[], 0, 0];
        if (keptIn === 'replica') replica = event === 'pause' ? [...changes] : undefined;
      },
    };
  };
}

/** A journal whose `changes` has another implementation, which can call the correct one. */
export function journalAround(
  around: (correct: () => ReturnType<Journal['changes']>, since: string | undefined) => Promise<unknown>,
): Variant['journal'] {
  return (life) => {
    const journal = journalWith()(life);
    const changes: Journal['changes'] = (since, ...rest) =>
      around(() => journal.changes(since, ...rest), since) as ReturnType<Journal['changes']>;
    return { ...journal, changes };
  };
}
