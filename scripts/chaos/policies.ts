/**
 * The policies that a fault run sets on the namespace of its topic, and lifts again. They slow down or refuse clients. Those that
 * may delete messages are left out, and so are limits on subscriptions and topics, under which Pulsar's own splits fail.
 */
type Request = readonly [method: string, path: string, body?: unknown];

export interface Policy {
  readonly name: string;
  /** The path of a request follows that of the namespace. */
  readonly set: Request;
  readonly lift: Request;
}

function policy(path: string, value: unknown, lift: Request = ['DELETE', path]): Policy {
  return { name: `${path} ${JSON.stringify(value)}`, set: ['POST', path, value], lift };
}

const switchedOn = (path: string) => policy(path, true, ['POST', path, false]);
const quota = (action: string) => policy('backlogQuota', { limitSize: 10_000, limitTime: -1, policy: action });
const DISPATCH_RATE = { dispatchThrottlingRateInMsg: 20, dispatchThrottlingRateInByte: -1, ratePeriodInSecond: 1 };

export const POLICIES: readonly Policy[] = [
  policy('publishRate', { publishThrottlingRateInMsg: 20, publishThrottlingRateInByte: -1 }),
  policy('dispatchRate', DISPATCH_RATE),
  policy('subscriptionDispatchRate', DISPATCH_RATE),
  policy('subscribeRate', { subscribeThrottlingRatePerConsumer: 1, ratePeriodInSecond: 10 }),
  quota('producer_exception'),
  quota('producer_request_hold'),
  policy('maxProducersPerTopic', 1),
  policy('maxConsumersPerTopic', 1),
  policy('maxUnackedMessagesPerSubscription', 1),
  policy('subscriptionTypesEnabled', ['Shared', 'Key_Shared']),
  policy('autoSubscriptionCreation', { allowAutoSubscriptionCreation: false }),
  policy('deduplication', true),
  switchedOn('encryptionRequired'),
  switchedOn('schemaValidationEnforced'),
];
