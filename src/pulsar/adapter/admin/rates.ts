/** Reads the dispatch rate that all consumers of a partition or a segment share, and the traffic that it has. */
import { z } from 'zod';
import type { Rate } from '../../../supervisor/core/comparison/index.js';
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { PulsarAdmin } from './admin.js';
import { byName, reader } from './answers.js';
import { isClassic } from './classic.js';
import { type Known, limitOf, readNamespace, valuesOf } from './limits.js';
import { persistentPath, plainName } from './paths.js';
import { lacksTopicPolicies } from './topic-policies.js';

const NUMBER = z.number().default(0);

/** Brokers measure these rates over about a minute. */
export const trafficIn = reader(
  z.object({
    msgRateIn: NUMBER,
    msgThroughputIn: NUMBER,
    subscriptions: byName(z.object({ msgRateOut: NUMBER, msgThroughputOut: NUMBER })),
  }),
);

/** Needs a tenant admin. For a scalable topic, the default of the brokers is seen only by a super-user. */
export async function dispatchRateOf(admin: PulsarAdmin, topic: string): Promise<Known<Rate>> {
  const applied = isClassic(topic)
    ? await admin.read(`${persistentPath(topic)}/dispatchRate?applied=true`, rateIn, undefined, 'layout')
    : undefined;
  const read =
    applied !== undefined && !lacksTopicPolicies(applied)
      ? applied
      : await readNamespace(admin, namespaceOf(plainName(topic)), (own, settings) => {
          const ofBrokers = {
            dispatchThrottlingRateInMsg: settings?.dispatchThrottlingRatePerTopicInMsg,
            dispatchThrottlingRateInByte: settings?.dispatchThrottlingRatePerTopicInByte,
          };
          // Rates are keyed by cluster name.
          return own && rateIn(Object.values(valuesOf(own.topicDispatchRate))[0] ?? ofBrokers);
        });
  return (read.type === 'ok' && read.value) || 'unknown';
}

function rateIn(policy: unknown): Rate {
  const number = (name: string) => limitOf(valuesOf(policy)[name] ?? 0, name);
  const perSecond = (name: string) => number(name) / (number('ratePeriodInSecond') || 1) || Number.POSITIVE_INFINITY;
  return { messages: perSecond('dispatchThrottlingRateInMsg'), bytes: perSecond('dispatchThrottlingRateInByte') };
}
