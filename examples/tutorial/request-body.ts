/** The body of a request between clusters: a line of JSON, and then all payloads as they are. It stays in pieces, which saves copies. */
import type { ClusterRequest } from 'isthmus/replication';
import type { Batch } from './message.js';

interface FirstLine {
  readonly from: string;
  readonly header: string;
  /** For each batch, its stamp and the length of its payload. */
  readonly batches: readonly (readonly [min: number, max: number, length: number])[];
}

export function formatRequest({ from, header, batches }: ClusterRequest<Batch>): string[] {
  const line: FirstLine = {
    from,
    header,
    batches: batches.map(({ stamp, payload }) => [stamp.min, stamp.max, payload.length]),
  };
  return [`${JSON.stringify(line)}\n`, ...batches.map(({ payload }) => payload)];
}

/** The pieces may be cut at any place. */
export function parseRequest(pieces: readonly string[]): ClusterRequest<Batch> {
  let index = 0;
  let rest = '';
  function take(length: number): string {
    let text = '';
    while (text.length + rest.length < length) {
      text += rest;
      const next = pieces[index++];
      if (next === undefined) throw new Error('the body is shorter than its first line announces');
      rest = next;
    }
    const end = length - text.length;
    text += rest.slice(0, end);
    rest = rest.slice(end);
    return text;
  }

  const linePieces = pieces.slice(0, pieces.findIndex((piece) => piece.includes('\n')) + 1);
  const line: FirstLine = JSON.parse(take(linePieces.join('').indexOf('\n') + 1));
  const batches = line.batches.map(([min, max, length]) => ({ stamp: { min, max }, payload: take(length) }));
  if (rest + pieces.slice(index).join('') !== '') throw new Error('the body is longer than its first line announces');
  return { from: line.from, header: line.header, batches };
}
