import { expect, it } from 'vitest';
import { failoverConditions } from '../../../../src/supervisor/core/health/failover.js';

const advice = { remedy: 'choose', command: ['resync', 't'] };

it.each([
  [{ state: 'mirror', advice }, undefined],
  [{ state: 'waiting', failure: 'why', advice }, 'failoverAtRisk'],
  [{ state: 'stopped', failure: 'why', advice, skips: 5 }, 'syncingStopped'],
  [{ state: 'waiting', failure: 'why', advice, isNearQuota: true }, 'standbyNearQuota'],
  [{ state: 'stopped', failure: 'why', advice, isNearQuota: true }, 'standbyNearQuota'],
] as const)('the standby %j has the problem %s, with its own advice', (standby, code) => {
  const subscriptions = [{ subscription: 's', from: 'a', to: 'b', failure: undefined, ...standby }];
  const conditions = [...failoverConditions({ topic: 't', clusters: [], subscriptions } as never)];
  expect(conditions).toMatchObject(code ? [{ code, ...advice }] : []);
});
