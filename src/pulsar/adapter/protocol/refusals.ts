import { type Refusal, SERVER_ERROR } from './types.js';

/** Brokers use one error code for both "too many clients" and "name in use". Only the error message distinguishes them. */
export function isClientLimit(message: string): boolean {
  return /reached max (producers|consumers) limit/i.test(message);
}

/** True if the broker refused a consumer because the exclusive subscription is in use, not because of a consumer limit. */
export function isTaken(refusal: Refusal): boolean {
  return refusal.type === 'refused' && refusal.code === SERVER_ERROR.consumerBusy && !isClientLimit(refusal.message);
}
