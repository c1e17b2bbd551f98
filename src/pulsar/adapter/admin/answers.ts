/** Checks the JSON values that the admin REST API returns. A schema names only the members that its reader needs. */
import { z } from 'zod';
import { isRecord, show } from '../../../modules/errors.js';
import type { AdminResult } from './types.js';

/** Returns a function that checks a value. Its error names the first member that does not fit. */
export function reader<T>(schema: z.ZodType<T>): (value: unknown) => T {
  return (value) => {
    const result = schema.safeParse(value, { reportInput: true });
    if (result.success) return result.data;
    const [issue] = result.error.issues;
    throw new Error(`${issue?.path.join('.') || 'the answer'} is ${show(issue?.input)}: ${issue?.message}`);
  };
}

/** Reads an object as a map, which is empty if the object is absent. `z.record` would drop the name `__proto__`. */
export function byName<T>(schema: z.ZodType<T>): z.ZodType<ReadonlyMap<string, T>> {
  const toMap = (value: unknown) => (isRecord(value) ? new Map(Object.entries(value)) : (value ?? new Map()));
  return z.preprocess(toMap, z.map(z.string(), schema)).default(new Map());
}

export const COUNT: z.ZodType<number> = z.int().min(0);
export const texts: (value: unknown) => readonly string[] = reader(z.array(z.string()));
export const objectOf = reader(z.custom<Record<string, unknown>>(isRecord, 'must be an object'));

/** True if a broker refuses a request because its namespace does not allow this cluster, as on a shared configuration store. */
export function isOfOtherCluster(result: AdminResult<unknown>): boolean {
  return result.type === 'refused' && result.reason.includes('missing local cluster name');
}

/** True if the cluster lacks what was asked for, or does not serve its namespace. */
export function isAbsent(result: AdminResult<unknown>): boolean {
  return result.type === 'notFound' || isOfOtherCluster(result);
}

/** Throws if the call has failed. */
export function resultOf<T>(result: AdminResult<T>): T {
  if (result.type !== 'ok') throw new Error(result.reason);
  return result.value;
}
