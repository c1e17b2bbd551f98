/** The error codes of the binary protocol. */
export const CODE = {
  unknown: 0,
  metadata: 1,
  persistence: 2,
  authentication: 3,
  authorization: 4,
  consumerBusy: 5,
  serviceNotReady: 6,
  quotaHold: 7,
  quotaException: 8,
  topicNotFound: 11,
  tooManyRequests: 14,
  topicTerminated: 15,
  producerBusy: 16,
  incompatibleSchema: 18,
  notAllowed: 22,
  producerFenced: 25,
} as const;

export class Refusal {
  constructor(
    readonly code: number,
    readonly message: string,
  ) {}
}

/** The product has asked for something that the model lacks. The world fails, so that no request gets an invented answer. */
export class NotModelled extends Error {
  constructor(what: string) {
    super(`the model of the broker lacks ${what}`);
  }
}
