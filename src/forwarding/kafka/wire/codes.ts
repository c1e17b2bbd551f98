/** The error codes of Kafka's protocol on which the adapter acts. */
import type { Client } from './client.js';

export const CODES = {
  none: 0,
  offsetOutOfRange: 1,
  unknownTopic: 3,
  coordinatorLoading: 14,
  coordinatorNotAvailable: 15,
  notCoordinator: 16,
  illegalGeneration: 22,
  unknownMember: 25,
  invalidSessionTimeout: 26,
  rebalanceInProgress: 27,
  topicNotAuthorized: 29,
  groupNotAuthorized: 30,
  illegalSaslState: 34,
  memberIdRequired: 79,
  unknownTopicId: 100,
} as const;

const MEANINGS: Readonly<Record<number, string>> = {
  [CODES.unknownTopic]: 'the topic does not exist',
  [CODES.unknownTopicId]: 'the topic does not exist',
  [CODES.topicNotAuthorized]: 'the user needs the privilege READ on the topic',
  [CODES.groupNotAuthorized]: 'the user needs the privilege READ on the group',
  [CODES.illegalSaslState]: 'SASL authentication failed: the credentials may be wrong or expired',
  [CODES.invalidSessionTimeout]: 'the broker refuses each session timeout: lower its group.min.session.timeout.ms',
};

/** A broker has responded with an error code. */
export class KafkaRefusal extends Error {
  constructor(
    client: Client,
    readonly errorCode: number,
  ) {
    super(MEANINGS[errorCode] ?? `Kafka has responded with ${client.protocolErrorsCodesById[errorCode] ?? errorCode}`);
  }
}
