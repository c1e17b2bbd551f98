/**
 * Gives the records for a misspelled topic to the sender's topic, if the target server still lacks the misspelled topic. The
 * records for any other topic wait for consent. A deleted topic is among those, because its records were meant for other consumers.
 */
import { messageOf } from '../../modules/errors.js';
import { Backoff, RETRY, sleepOrAbort, systemClock } from '../../platform/index.js';
import { Guard, type GuardOptions } from '../address-filter/index.js';
import { type CredentialKeys, RemoteLogins } from '../credentials/index.js';
import { describeRequest, type HttpOutcome, isTopicMissing } from '../machine/index.js';
import type { StoredRemote } from '../ports/index.js';
import type { TopicConsent } from './topic-consent.js';
import { HttpsTransport, systemResolver } from './transport.js';

/** The target server locks a user out after five wrong passwords in quick succession. */
export const LOGIN_RETRY_MS = 30_000;
const ANSWER_MS = 15_000;
/** How often the folder is read while there is no topic to ask for. */
const POLL_MS = 200;

export interface FormerTopicParts {
  readonly consent: TopicConsent;
  readonly remote: StoredRemote;
  readonly keys: CredentialKeys;
  readonly guard: GuardOptions;
  readonly log: (level: 'error' | 'warn', message: string, fields: Readonly<Record<string, string>>) => void;
}

/** Runs until all records are for the sender's topic, or the signal aborts. */
export async function watchFormerTopics(parts: FormerTopicParts, signal: AbortSignal): Promise<void> {
  const { consent, log } = parts;
  const backoff = new Backoff(systemClock, RETRY.step);
  let logged: string | undefined;
  while (!signal.aborted && consent.question !== undefined) {
    const topic = consent.misspelledTopic;
    let waitMs = POLL_MS;
    let failure = {};
    if (topic !== undefined) {
      try {
        const outcome = await describe(parts, topic, signal);
        if (isTopicMissing(outcome) && !signal.aborted) {
          await consent.giveFor(topic);
          log('warn', 'a former topic does not exist, so its records go to the topic of this sender', { topic });
          continue;
        }
        if (outcome.type === 'answer' && outcome.status === 200) await consent.note(topic, 'found');
        waitMs = Math.max(leastWaitMs(outcome), backoff.nextMs());
      } catch (error) {
        failure = { failure: messageOf(error) };
        waitMs = backoff.nextMs();
      }
    }
    const reason = consent.question;
    if (reason !== undefined && consent.isBlocking && !signal.aborted) {
      const fields = { reason, ...failure };
      if (JSON.stringify(fields) !== logged) log('error', 'records for another topic wait', fields);
      logged = JSON.stringify(fields);
    }
    await sleepOrAbort(systemClock, waitMs, signal);
  }
}

function leastWaitMs(outcome: HttpOutcome): number {
  if (outcome.type !== 'answer') return 0;
  return outcome.status === 401 ? LOGIN_RETRY_MS : (outcome.retryAfterMs ?? 0);
}

/** Uses a connection of its own, because the sender's checks are paced, and the sender needs them for its own topic. */
async function describe(
  { remote, keys, guard }: FormerTopicParts,
  topic: string,
  signal: AbortSignal,
): Promise<HttpOutcome> {
  const { name, id } = remote.binding;
  const login = new RemoteLogins(keys).of([remote]).get(name);
  if (typeof login !== 'object') return { type: 'notSent' };
  const transport = new HttpsTransport(new Guard(guard), systemResolver);
  const close = () => transport.close();
  signal.addEventListener('abort', close);
  try {
    transport.set(remote, login);
    return await transport.send(name, `${id}/${remote.credentialVersion}`, describeRequest(topic), ANSWER_MS);
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}
