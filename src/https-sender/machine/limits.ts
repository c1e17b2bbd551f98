import { checkInteger, IsthmusError, show } from '../../modules/errors.js';
import type { StoredLimits } from './ports.js';

/** The limits of a remote that sets none of its own. */
export const DEFAULT_LIMITS: StoredLimits = Object.freeze({
  maxInFlight: 16,
  requestTimeoutMs: 30_000,
  checkIntervalMs: 60_000,
  idleConnTimeoutMs: 30_000,
  connMaxAgeMs: 300_000,
  compression: 'none',
});

export function checkLimits(limits: StoredLimits): StoredLimits {
  checkInteger('maxInFlight', limits.maxInFlight, 1, 256);
  checkInteger('requestTimeoutMs', limits.requestTimeoutMs, 5_000, 120_000);
  checkInteger('checkIntervalMs', limits.checkIntervalMs, 10_000, 3_600_000);
  checkInteger('idleConnTimeoutMs', limits.idleConnTimeoutMs, 1_000, 300_000);
  checkInteger('connMaxAgeMs', limits.connMaxAgeMs, 10_000, 3_600_000);
  const { compression } = limits;
  if (compression === 'none' || compression === 'zstd') return limits;
  throw new IsthmusError('invalidArgument', `compression ${show(compression)}: it must be none or zstd`);
}
