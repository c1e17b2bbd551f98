/** The messages between a thread that replicates and one that divides batches. The bytes of each travel in one buffer. */

import { type Codecs, parseEntry } from '../../../modules/entry/index.js';
import { type Plan, type PlanInput, planSends } from '../../core/replication/index.js';

export interface Job {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly inputs: readonly (Omit<PlanInput, 'entry' | 'options'> & {
    readonly entry: Uint8Array;
    readonly options: Omit<PlanInput['options'], 'codecs'>;
  })[];
}

export interface JobResult {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly plans: readonly Plan[];
}

/** All inputs have the same remote and the same options. */
export function jobOf(given: readonly [PlanInput, ...PlanInput[]]): Job {
  const { cluster, epoch, active, partitioner } = given[0].remote;
  const { limits, keepCodec } = given[0].options;
  const shared = { remote: { cluster, epoch, active, partitioner }, options: { limits, keepCodec } };
  const { bytes, copy } = packing(given.reduce((sum, { entry }) => sum + entry.bytes.length, 0));
  const inputs = given.map((one) => ({
    ...one,
    ...shared,
    entry: copy(one.entry.bytes),
    // A view would take its whole buffer along.
    schemaVersion: one.schemaVersion && new Uint8Array(one.schemaVersion),
  }));
  return { bytes, inputs };
}

export function divide({ inputs }: Job, codecs: Codecs): JobResult {
  const made = inputs.map((one) =>
    planSends({ ...one, entry: parseEntry(one.entry), options: { ...one.options, codecs } }),
  );
  const all = made.flatMap((plan) => (plan.kind === 'send' ? plan.sends : []));
  const { bytes, copy } = packing(
    all.reduce((sum, { buffers }) => sum + buffers.head.length + buffers.payload.length, 0),
  );
  const plans = made.map((plan) => {
    if (plan.kind !== 'send') return plan;
    const sends = plan.sends.map((one) => ({
      ...one,
      buffers: { head: copy(one.buffers.head), payload: copy(one.buffers.payload) },
    }));
    return { ...plan, sends };
  });
  return { bytes, plans };
}

function packing(length: number) {
  const bytes = new Uint8Array(length);
  let used = 0;
  const copy = (part: Uint8Array) => {
    bytes.set(part, used);
    used += part.length;
    return bytes.subarray(used - part.length, used);
  };
  return { bytes, copy };
}
