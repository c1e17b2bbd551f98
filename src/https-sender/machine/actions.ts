/** Decides how a send queue continues after an answer: for example, it retries, sends smaller requests or waits. */

import { childrenListing, isBodyTooLarge, listingRequest, mayBeRateLimit } from './answers.js';
import { DEFAULT_CAPABILITIES, emptyBatchClass, emptyBatchRequest } from './capabilities.js';
import { count } from './counters.js';
import { goesRaw } from './encode.js';
import type { KeyQueue } from './key-queue.js';
import { aroundIndex, halves, replan } from './plan.js';
import type { HttpOutcome, SenderRequest } from './ports.js';
import type { RemoteFailure } from './remote-health.js';
import type { StalledState } from './states.js';
import { type ChunkOutcome, judgeAnswer, reasonOf, type Verdict } from './verdict.js';

const BLOCKED_RETRY_MS = 30_000;

/** After this many consecutive error responses, requests are bisected to find out whether one record causes the errors. */
const SUSPECT_AFTER = 5;
/**
 * A rate limit often refuses five requests of a queue in a row, and smaller batches would need more requests. But a
 * proxy can also respond with 503 when a record crashes the server.
 */
const SUSPECT_AFTER_503 = 40;

/** The verdict on a request, with the number of its records. `isCurrent` is false if its credential has since been replaced. */
interface Result extends Verdict {
  readonly records: number;
  readonly outcome: HttpOutcome;
  readonly isCurrent: boolean;
}

export function act(queue: KeyQueue, chunk: ChunkOutcome, isCurrent: boolean): void {
  const { remote } = queue;
  if (chunk.outcome.type === 'notSent') {
    remote.health.handBack(queue);
    return queue.backOff();
  }
  const result = { records: chunk.count, outcome: chunk.outcome, isCurrent, ...judgeAnswer(chunk) };
  if (result.action === 'resolveRoute') return resolveRoute(queue, result);
  const error = result.class ?? result.state;
  if (error !== undefined) count(remote.counters.remoteErrorsTotal, error);
  switch (result.action) {
    case 'committed':
      remoteAnswered(queue, result);
      return queue.accepted(result.records);
    case 'retry':
      return retry(queue, result);
    case 'failRemote':
      return failRemote(queue, result);
    case 'stall':
      return stall(queue, result);
    case 'uncompressed':
      remote.health.handBack(queue);
      return remote.lower({ zstd: false });
    case 'recapacity':
      return recapacitate(queue, result);
    case 'narrow':
      return narrow(queue, result);
  }
}

function retry(queue: KeyQueue, result: Result): void {
  const { status } = result;
  if (result.shrinks) queue.cap.shrink();
  if (result.ambiguous) queue.remote.counters.remoteResentRecordsTotal += result.records;
  queue.condition = { state: 'unavailable', status };
  const suspectAfter = mayBeRateLimit(result.outcome) ? SUSPECT_AFTER_503 : SUSPECT_AFTER;
  if (status === undefined || ++queue.suspicions < suspectAfter) return backOff(queue, result);
  // Send an empty batch as a test. If it fails too, the errors come from a server problem and not from a poison record.
  ask(queue, emptyBatchRequest, (outcome) => {
    if (emptyBatchClass(outcome) === undefined) suspect(queue, result);
    else [queue.suspicions, queue.suspectedMs] = [0, undefined];
    backOff(queue, result);
  });
}

function backOff(queue: KeyQueue, result: Result): void {
  queue.remote.health.failed(queue, 'unavailable', queue.sender.hub.nowMs, result);
  if (queue.remote.health.isGood) queue.backOff();
}

/** Bisects a failing batch to find a poison record. To rule out a short outage, marks the record as blocked only after 30 s. */
function suspect(queue: KeyQueue, result: Result): void {
  const { records } = result;
  const { nowMs } = queue.sender.hub;
  if (records > 1) queue.plan = replan(queue.plan, records, halves(records));
  else if (queue.suspectedMs === undefined) queue.suspectedMs = nowMs;
  else if (nowMs - queue.suspectedMs >= BLOCKED_RETRY_MS) block(queue, 'unavailable', result);
}

/** Reports a failure to the remote's circuit breaker, unless the request used a credential that has since been replaced. */
function failRemote(queue: KeyQueue, result: Result): void {
  const { health } = queue.remote;
  if (!result.isCurrent) return health.handBack(queue);
  const state = result.state as RemoteFailure;
  queue.condition = { state, status: result.status };
  health.failed(queue, state, queue.sender.hub.nowMs, result);
}

function stall(queue: KeyQueue, result: Result): void {
  // `destination_refused` means that our own address filter blocked the connection, which says nothing about the remote's health.
  if (result.state !== 'destination_refused') remoteAnswered(queue, result);
  queue.sender.stall(result.state as StalledState, result.status);
}

/**
 * Diagnoses an HTTP 404 from the batch endpoint by calling an endpoint that all server versions have. If that call succeeds,
 * the target server lacks batch support. Otherwise the 404 is attributed to a proxy, and the batch is retried.
 */
function resolveRoute(queue: KeyQueue, result: Result): void {
  ask(queue, listingRequest, (outcome) => {
    const isTarget = childrenListing(outcome) !== undefined;
    count(queue.remote.counters.remoteErrorsTotal, isTarget ? 'no_batch_produce' : 'edge');
    if (isTarget) stall(queue, result);
    else retry(queue, result);
  });
}

function ask(queue: KeyQueue, request: (topic: string) => SenderRequest, then: (outcome: HttpOutcome) => void): void {
  queue.isBusy = true;
  queue.remote.request(request(queue.sender.link.record.topic), (outcome) => {
    queue.isBusy = false;
    then(outcome);
    queue.sender.hub.run(queue);
  });
}

function recapacitate(queue: KeyQueue, result: Result): void {
  queue.remote.lower(DEFAULT_CAPABILITIES);
  remoteAnswered(queue, result);
  queue.sender.log.log({ type: 'fewerMessages', level: 'warn', remote: queue.remote.name });
  // Batches of up to 100 messages are retried at the same size. Back off, because the server will probably refuse them again.
  if (result.records > DEFAULT_CAPABILITIES.maxMessages) return;
  queue.condition = { state: 'unavailable', status: result.status };
  queue.backOff();
}

/**
 * Splits a rejected batch to isolate the record that the target server refuses. If the isolated record's payload was sent as
 * raw JSON, retries it once with base64 encoding.
 */
function narrow(queue: KeyQueue, result: Result): void {
  targetAnswered(queue, result);
  if (result.records > 1) {
    queue.plan = replan(queue.plan, result.records, aroundIndex(result.records, result.index));
    return;
  }
  const { front } = queue;
  const state = result.state as StalledState;
  if (state === 'record_too_large' || front === undefined || !goesRaw(front)) return block(queue, state, result);
  front.asBase64 = true;
  queue.isolateFront();
}

function targetAnswered(queue: KeyQueue, result: Result): void {
  remoteAnswered(queue, result);
  queue.condition = undefined;
  queue.sender.clearStall();
}

/** Reports a success to the remote's circuit breaker, unless the request used a credential that has since been replaced. */
function remoteAnswered(queue: KeyQueue, { isCurrent }: Result): void {
  if (isCurrent) queue.remote.health.succeeded(queue);
  else queue.remote.health.handBack(queue);
}

/**
 * Blocks the send queue at its first record, which is retried later in a request of its own. The application is asked about the
 * record only if the target server blames it. Any other error could apply to all records, and a policy would drop them all.
 */
function block(queue: KeyQueue, state: StalledState, { status, index, outcome }: Result): void {
  const { sender, front, blocked: before } = queue;
  if (front === undefined) return;
  const isBlamed = state !== 'unavailable' && (index === 0 || isBodyTooLarge(outcome));
  const asks = isBlamed && sender.hub.asksAboutRefusals && before?.decision === undefined;
  const { offset, key, payload } = front.record;
  const refusal = { offset, state, status, reason: reasonOf(outcome) };
  queue.isolateFront();
  queue.blocked = {
    ...refusal,
    retryAtMs: sender.hub.nowMs + BLOCKED_RETRY_MS,
    decision: asks ? 'asked' : before?.decision,
    isShown: !asks || before !== undefined,
  };
  if (queue.blocked.isShown) sender.log.blocked(offset, state, status);
  if (asks) sender.askAbout({ ...refusal, key, payload });
}
