/** Converts the error codes of brokers to the failures that a `RemoteTopic` returns. */
import type { OpenResult, SendResult } from '../../../supervisor/ports/index.js';
import { isClientLimit, type Refusal, reasonOf, SERVER_ERROR, type SendError } from '../protocol/index.js';

export type OpenFailure = Exclude<OpenResult, { readonly type: 'opened' }>;

/** This refusal has the error code for failures of the metadata store. */
const IS_NOT_ENCRYPTED = /must be encrypted/i;

export function openFailure(refusal: Refusal): OpenFailure {
  if (refusal.type === 'unreachable') return { type: 'unavailable', reason: refusal.reason };
  const { code, message } = refusal;
  return { type: classOf(code, message) ?? 'unavailable', reason: reasonOf(refusal) };
}

export function sendFailure(error: SendError): SendResult {
  const reason = reasonOf({ type: 'refused', ...error });
  if (error.code === SERVER_ERROR.metadata && IS_NOT_ENCRYPTED.test(error.message)) return { type: 'rejected', reason };
  switch (error.code) {
    case SERVER_ERROR.checksum:
    // The broker refuses the entry itself, for example because of its size or its delivery delay.
    case SERVER_ERROR.notAllowed:
      return { type: 'rejected', reason };
    case SERVER_ERROR.serviceNotReady:
      return { type: 'unavailable', reason };
    default:
      return { type: classOf(error.code, error.message) ?? 'ambiguous', reason };
  }
}

function classOf(code: number, message: string): OpenFailure['type'] | undefined {
  switch (code) {
    case SERVER_ERROR.topicTerminated:
      return 'sealed';
    case SERVER_ERROR.quotaHold:
    case SERVER_ERROR.quotaException:
    case SERVER_ERROR.tooManyRequests:
      return 'throttled';
    case SERVER_ERROR.authentication:
    case SERVER_ERROR.authorization:
      return 'unauthorized';
    case SERVER_ERROR.producerBusy:
      return isClientLimit(message) ? 'throttled' : 'fenced';
    case SERVER_ERROR.producerFenced:
      return 'fenced';
    case SERVER_ERROR.consumerBusy:
      return isClientLimit(message) ? 'throttled' : undefined;
    default:
      return undefined;
  }
}
