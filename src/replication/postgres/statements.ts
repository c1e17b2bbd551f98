/** Calls the functions of the schema. */
import { DURABLE } from '../../platform/postgres/index.js';
import type { Append, AppendResult, HeadResult, LogEnd, Part, RunsBacklog, Statements } from '../ready-store/index.js';
import { type Query, resultOf, type Session, type Value } from './connections.js';
import { readPages } from './pages.js';

/** What all statements of one store share. */
export interface Place {
  /** The quoted name. */
  readonly schema: string;
  /** Marks the notifications of this store, which it does not need. */
  readonly sender: string;
  readonly hasOnCopies: boolean;
  /** Quotes a text. */
  literal(text: string): string;
}

/** How long statements wait for a lock. Without these limits, those of the open transaction hold. */
export interface LockLimits {
  readonly readMs: number;
  readonly writeMs: number;
}

type HeadColumns = [
  exists: boolean,
  generation: number,
  layout: string | null,
  life: string,
  records: HeadResult['records'],
];

type PartResult =
  | Exclude<AppendResult, { type: 'stored' }>
  | { type: 'stored'; generation: number; life: string; segmentId: number; last: number };

interface TextEnd extends Omit<LogEnd, 'backlog'> {
  readonly backlog: (Omit<RunsBacklog, 'first'> & { first: { last: number; count: number; frames: string } }) | null;
}

export function statementsOn({ query, copy }: Session, place: Place, limits?: LockLimits): Statements {
  const { schema, sender, hasOnCopies, literal } = place;
  // PostgreSQL evaluates such a condition once, before the function begins.
  const before = (...settings: string[]) => `WHERE (SELECT concat(${settings.join(', ')})) IS NOT NULL`;
  const waitingFor = (ms: number) => `set_config('lock_timeout', '${ms}', true)`;
  const forRead = limits === undefined ? '' : before(waitingFor(limits.readMs));
  const forWrite = limits === undefined ? '' : before(waitingFor(limits.writeMs), DURABLE);
  const read = async <Result>(name: string, inputs: readonly unknown[]): Promise<Result[]> =>
    resultOf(await query(`SELECT ${schema}.${name}($1) AS result ${forRead}`, [JSON.stringify(inputs)]));

  return {
    heads: async (queries) => (await read<HeadColumns>('read_heads', queries)).map(headOf),
    records: (keys) => read('read_records', keys),
    ends: async (queries) => (await read<TextEnd>('read_ends', queries)).map(endOf),
    runs: (queries) =>
      readPages(copy, `SELECT * FROM ${schema}.read_runs(${literal(JSON.stringify(queries))}) ${forRead}`),
    write: async (changes) =>
      resultOf(
        await query(`SELECT ${schema}.write_changes($1, $2, ${hasOnCopies}) AS result ${forWrite}`, valuesOf(changes)),
      ),
    async append(appends) {
      const text = `SELECT ${schema}.append_all($1, $2, false, $3) AS result ${forWrite}`;
      const results = resultOf<PartResult[]>(await query(text, [...valuesOf(appends), sender]));
      return appends.map(({ parts }) => joinResults(results.splice(0, parts.length)));
    },
  };
}

/** Appends in a transaction of the application, whose settings stay as they are. */
export async function appendWaiting(query: Query, { schema }: Place, append: Append): Promise<AppendResult> {
  const [part, second] = append.parts;
  if (part === undefined || second !== undefined) {
    const text = `SELECT ${schema}.append_all($1, $2, true, '') AS result`;
    return joinResults(resultOf(await query(text, valuesOf([append]))));
  }
  const { counts, sizes } = arraysOf(part);
  const text = `SELECT ${schema}.append_part($1, $2, $3, $4, $5, $6, 0, '') AS result`;
  const values = [append.topic, append.layout, part.segmentId, counts, sizes, part.frames];
  return joinResults([resultOf(await query(text, values))]);
}

function joinResults(results: readonly PartResult[]): AppendResult {
  const [first = { type: 'needsLock' }] = results;
  if (first.type !== 'stored') return first;
  const ends = results.flatMap((one) => (one.type === 'stored' ? [[one.segmentId, one.last] as const] : []));
  return { type: 'stored', generation: first.generation, life: first.life, ends };
}

/** The runs of a part, as the texts of two arrays. */
function arraysOf({ runs }: Part): { readonly counts: string; readonly sizes: string } {
  return { counts: `{${runs.map(([count]) => count)}}`, sizes: `{${runs.map(([, size]) => size)}}` };
}

/** Returns the inputs as JSON, and all their frames as one binary value. Each part names its start in that value. */
function valuesOf(inputs: readonly { readonly parts: readonly Part[] }[]): Value[] {
  const allFrames: Uint8Array[] = [];
  let bytes = 0;
  function placed(part: Part) {
    const { segmentId, origin, frames } = part;
    const start = bytes;
    allFrames.push(frames);
    bytes += frames.length;
    return { segmentId, origin, start, ...arraysOf(part) };
  }
  const json = JSON.stringify(inputs.map((input) => ({ ...input, parts: input.parts.map(placed) })));
  const [first, second] = allFrames;
  return [json, first !== undefined && second === undefined ? first : Buffer.concat(allFrames)];
}

function headOf([exists, generation, layout, life, records]: HeadColumns): HeadResult {
  return { head: { exists, generation, layout, life }, records };
}

function endOf({ last, backlog }: TextEnd): LogEnd {
  if (backlog === null) return { last, backlog };
  const first = { ...backlog.first, frames: Buffer.from(backlog.first.frames, 'hex') };
  return { last, backlog: { ...backlog, first } };
}
