/** The fake HTTPS target with the `fault` property of the first release. */
import { setTimeout as sleep } from 'node:timers/promises';
import * as today from '../https-sender/testing/index.js';
import { IsthmusError, show } from '../modules/errors.js';

/** @deprecated Use `Responder` of `isthmus/https-sender/testing`. With `stores`, the target handles the request first. */
export type TargetFault =
  | { readonly type: 'answer'; readonly answer: today.TargetAnswer; readonly stores?: boolean }
  | { readonly type: 'reset'; readonly stores?: boolean }
  | { readonly type: 'silent'; readonly stores?: boolean }
  | { readonly type: 'slow'; readonly ms: number; readonly stores?: boolean };

/** @deprecated Use `Responder` of `isthmus/https-sender/testing`. */
export type FaultRule = (request: today.SeenRequest) => TargetFault | undefined;

/** @deprecated Import it from `isthmus/https-sender/testing`, and set `respond` instead of `fault`. */
export type FakeTarget = today.FakeTarget & { fault: TargetFault | FaultRule | undefined; close(): Promise<void> };

/** @deprecated Import it from `isthmus/https-sender/testing`. The number of partitions has no effect. */
export interface FakeTargetOptions extends Omit<today.FakeTargetOptions, 'topics'> {
  readonly topics?: Readonly<Record<string, Partial<today.TargetTopic & { partitions: number }>>>;
}

/** @deprecated Import it from `isthmus/https-sender/testing`. */
export async function startFakeTarget(options?: FakeTargetOptions): Promise<FakeTarget> {
  const started = await today.startFakeTarget(options);
  const target: FakeTarget = Object.assign(started, { fault: undefined, close: () => started.down() });
  target.respond = (request, handle) => {
    const fault = typeof target.fault === 'function' ? target.fault(request) : target.fault;
    return fault === undefined ? handle() : answerWith(fault, handle);
  };
  return target;
}

async function answerWith(
  fault: TargetFault,
  handle: () => today.TargetAnswer,
): Promise<today.TargetAnswer | undefined> {
  const stored = fault.stores === true ? handle() : undefined;
  switch (fault.type) {
    case 'answer':
      return fault.answer;
    case 'reset':
      return undefined;
    case 'silent':
      return new Promise(() => undefined);
    case 'slow':
      await sleep(fault.ms);
      return stored ?? handle();
    default:
      throw new IsthmusError('invalidArgument', `the fault ${show(fault)} does not exist any more: set respond`);
  }
}
