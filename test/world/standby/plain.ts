/** The simplest mix, from which the written worlds begin. */
import { NAMESPACE } from '../plan/mix.js';
import type { Mix } from './plan.js';

export const TOPIC = `${NAMESPACE}/orders`;
export const PLAIN: Mix = {
  clusters: ['a', 'b'],
  isOneWay: false,
  topics: [TOPIC],
  partitions: 0,
  processes: ['p1'],
  follows: true,
  audit: false,
  active: 'a',
  type: 'Shared',
  isCumulative: false,
  receiverQueue: 1_000,
  isPrepared: false,
  hasMarkers: false,
  writesEverywhere: false,
  failsOverMs: 5_000,
  comesBackMs: undefined,
  retentionMinutes: -1,
  limits: {},
  deduplication: false,
  olderVersions: {},
  broker: { entriesPerLedger: 500, checkMs: 5_000, workMs: 2, hasSuperUser: true },
  latencyMs: 1,
  lastTrap: undefined,
  hasLastOutage: false,
};
