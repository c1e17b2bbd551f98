/** Checks the JSON values that the admin REST API returns. */
import { show } from '../../../core/errors.js';
import type { AdminResult } from './types.js';

export function texts(value: unknown): readonly string[] {
  if (Array.isArray(value) && value.every((item) => typeof item === 'string')) return value;
  throw new Error('it is not a list of strings');
}

export function objectOf(value: unknown): Record<string, unknown> {
  const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
  if (isObject) return value as Record<string, unknown>;
  throw new Error(`${show(value)} is not an object`);
}

/** Throws if the call has failed. */
export function resultOf<T>(result: AdminResult<T>): T {
  if (result.type !== 'ok') throw new Error(result.reason);
  return result.value;
}
