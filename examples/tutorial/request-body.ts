/** The body of a request between clusters: a line of JSON, and then all payloads as they are. */
import type { ClusterRequest } from 'isthmus/replication';
import type { Batch } from './message.js';
import { scratchFor } from './scratch.js';

interface FirstLine {
  readonly from: string;
  readonly header: string;
  /** For each batch, its stamp and the bytes of its payload. */
  readonly batches: readonly (readonly [min: number, max: number, bytes: number])[];
}

export function formatRequest({ from, header, batches }: ClusterRequest<Batch>): Buffer {
  const payloads = scratchFor(batches.reduce((sum, { payload }) => sum + payload.length, 0));
  let end = 0;
  const described: FirstLine['batches'] = batches.map(({ stamp, payload }) => {
    const bytes = payloads.write(payload, end);
    end += bytes;
    return [stamp.min, stamp.max, bytes];
  });
  const line: FirstLine = { from, header, batches: described };
  return Buffer.concat([Buffer.from(`${JSON.stringify(line)}\n`), payloads.subarray(0, end)]);
}

export function parseRequest(body: Buffer): ClusterRequest<Batch> {
  let end = body.indexOf('\n') + 1;
  const line: FirstLine = JSON.parse(body.toString('utf8', 0, end));
  const batches = line.batches.map(([min, max, bytes]) => {
    end += bytes;
    return { stamp: { min, max }, payload: body.toString('utf8', end - bytes, end) };
  });
  if (end !== body.length) throw new Error(`the body has ${body.length} bytes: its first line announces ${end}`);
  return { from: line.from, header: line.header, batches };
}
