/** Checks and copies the values that a queue keeps, so that the host may reuse its objects. */
import { checkPosition, copyPosition, formatSourcePosition, type SourcePosition } from '../../modules/entry/index.js';
import { checkList, checkObject, IsthmusError, isRecord, refuseArgument, show } from '../../modules/errors.js';
import { checkStamp } from '../../modules/fit-checks/internal.js';
import type { ParentQueue, QueuedBatch } from './types.js';

export function ownBatch<Data>(batch: QueuedBatch<Data>): QueuedBatch<Data> {
  checkObject('the batch', batch);
  const { position, data, stamp, mustRebatch } = batch;
  checkData('data', data);
  if (stamp !== undefined) checkStamp(stamp);
  return {
    position: ownPosition(position),
    data: copyIfList(data),
    stamp: stamp && { min: stamp.min, max: stamp.max },
    mustRebatch,
  };
}

export function checkData(name: string, data: unknown): void {
  if (data === undefined || (isRecord(data) && isPendingOrSingleUse(data))) {
    refuseArgument(name, data, 'the contents of the batch, which a retry can read again');
  }
}

/** True for a promise, an iterator and a stream. */
function isPendingOrSingleUse(data: Readonly<Record<string, unknown>>): boolean {
  return typeof data.then === 'function' || typeof data.next === 'function' || Symbol.asyncIterator in data;
}

export function copyIfList<Data>(data: Data): Data {
  return Array.isArray(data) ? (data.slice() as Data) : data;
}

/** Returns a frozen copy, because the host gets this object back in offers and as the cursor. */
export function ownPosition(position: SourcePosition): SourcePosition {
  checkBatchPosition(position);
  return Object.freeze(copyPosition(position));
}

export function checkBatchPosition(position: SourcePosition): void {
  checkPosition(position);
  if (position.part !== undefined) {
    const rule = 'a batch or a cursor must have no part index';
    throw new IsthmusError('invalidPosition', `source position ${formatSourcePosition(position)}: ${rule}`);
  }
}

export function checkParents(parents: readonly ParentQueue[]): void {
  checkList('parents', parents);
  const i = parents.findIndex((parent) => typeof parent?.isDrained !== 'boolean');
  if (i < 0) return;
  const rule = 'must be a SendQueue, or have the boolean `isDrained`';
  throw new IsthmusError('invalidArgument', `parents[${i}] is ${show(parents[i])}: ${rule}`);
}
