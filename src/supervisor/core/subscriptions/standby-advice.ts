/** Says why a standby gets no acknowledgements, and names the one command that fits. */
import type { ClusterFacts, StandbyState, StandbyVerdict, Stop, Wait } from './standby-rule.js';

export interface StandbySituation {
  readonly topic: string;
  readonly subscription: string;
  /** The active cluster, and the standby. */
  readonly from: string;
  readonly to: string;
  /** The active cluster of the stored roles. It differs from `from` only if it has left the topic. */
  readonly stored: string | undefined;
  /** That of the subscription on `from`. */
  readonly presence: ClusterFacts['presence'];
  /** The setting `active`. */
  readonly setting: string | undefined;
  /** Whether consumers are connected there. */
  readonly isConnected: Readonly<Record<'from' | 'to', boolean>>;
}

export interface StandbyReport {
  readonly state: StandbyState;
  /** Absent for a mirror. */
  readonly failure?: string;
  /** A mirror has one only if the setting `active` names another cluster than the stored role. */
  readonly advice?: { readonly remedy: string; readonly command?: readonly string[] };
}

export function standbyReport(verdict: StandbyVerdict, situation: StandbySituation): StandbyReport {
  const { from, to, stored, setting = from } = situation;
  const { state } = verdict;
  const overruled =
    setting === from || stored !== from
      ? ''
      : `the setting active names ${setting}, but the stored role of ${from} holds`;
  if (state === 'mirror') {
    const remedy = `${overruled}. To move the consumers to ${setting}, stop them and switch`;
    return overruled ? { state, advice: { remedy, command: commandOf('switch', situation, setting) } } : { state };
  }
  const stops = {
    used: `consumers have acknowledged on the standby ${to}`,
    kept: `${to} was the active cluster, and may have messages that no consumer has processed on ${from}`,
  };
  const cause =
    state === 'stopped'
      ? `syncing has stopped, because ${stops[verdict.reason]}`
      : `syncing waits ${waitText(verdict.reason, situation)}`;
  const advice = adviceOf(verdict.reason, situation);
  return { state, failure: overruled ? `${cause}; ${overruled}` : cause, advice };
}

function waitText(reason: Wait, { from, to, stored }: StandbySituation): string {
  const texts: Readonly<Record<Wait, string>> = {
    unanswered: `until ${from} and ${to} answer`,
    orphaned: `and the backlog on ${to} grows, because the active cluster ${from} lacks the subscription`,
    returned: `for a decision, because the subscription on ${from} was deleted and created again, and may skip messages that ${to} still has`,
    retired: `for a decision, because the stored active cluster ${stored} is no longer part of the topic`,
    preexisting: `for a decision, because isthmus has not created the subscription on ${to}, so it may belong to an application there`,
    visited: `for a decision, because consumers or an unfinished switch have used the standby ${to}`,
    contested: 'for a decision, because consumers have used another standby',
    idle: `until consumers acknowledge on ${from}`,
    unobserved: `until consumers acknowledge on ${from}, because others may have used ${to} unobserved`,
    unconfirmed: `until consumers acknowledge on ${from}, or the setting active names it`,
    uncompared: `until the backlogs of ${from} and ${to} are compared`,
    unproven: `for a decision, because nothing shows that consumers have processed all that is acknowledged on ${from}`,
  };
  return texts[reason];
}

type Advice = NonNullable<StandbyReport['advice']>;

const BOTH = 'If both regions need every message, take it out of subscriptions';

function adviceOf(reason: Wait | Stop, situation: StandbySituation): Advice {
  const { from, to, stored = from, presence, isConnected } = situation;
  if (presence === 'absent') return withoutOriginal(reason, situation);
  if (presence === 'unknown' && reason === 'used') {
    const remedy = `if this is a drill, resync when ${from} answers. If ${from} is lost, and the application has moved to ${to}, switch`;
    return { remedy, command: failoverOf(situation) };
  }
  if (presence === 'unknown' || reason === 'unanswered' || reason === 'uncompared')
    return { remedy: 'check that both clusters answer' };
  if (reason === 'returned') {
    const giveUp = `If the application belongs on ${from}, and they are processed or not needed, make ${to} a mirror`;
    return { remedy: `${rescueOf(situation)}. ${giveUp}`, command: commandOf('resync', situation) };
  }
  if (reason === 'contested') return { remedy: 'settle that standby first' };
  // Only consumers speak for `from` then. They may be a test, and a resync would take the backlog of the application.
  if (reason === 'preexisting' && (situation.stored ?? situation.setting) === undefined)
    return {
      remedy: `if the application runs on ${from}, set active to ${from}. If it runs on ${to}, set active to ${to}`,
    };
  if (reason === 'unproven' || reason === 'unconfirmed')
    return { remedy: `if the application runs on ${from}, set active to ${from}` };
  if (isConnected.from || stored !== from || reason === 'preexisting') return resyncAdvice(situation);
  return whileActiveRests(reason, situation);
}

/** A planned switch and a resync both need the subscription on `from`. */
function withoutOriginal(reason: Wait | Stop, situation: StandbySituation): Advice {
  const { subscription, from, to, stored } = situation;
  if (stored !== from) return { remedy: `if the application runs on ${to}, correct the setting active` };
  if (reason === 'used') {
    const remedy = `if the application belongs on ${from}, create it there. If it has moved to ${to}, switch`;
    return { remedy, command: failoverOf(situation) };
  }
  const create = `If the application belongs on ${from}, start it there afterwards`;
  return {
    remedy: `${rescueOf(situation)}. ${create}. If no application needs ${subscription} any more, unsubscribe it on ${to}`,
  };
}

function rescueOf({ subscription, to }: StandbySituation): string {
  return `first save the messages that only ${to} may still have: run consumers of ${subscription} there`;
}

/** Only a person knows where the application belongs, so no command is singled out unless the consumers speak for it. */
function whileActiveRests(reason: Wait | Stop, situation: StandbySituation): Advice {
  const { from, to, stored, isConnected } = situation;
  // Only the setting speaks for `from` then, and a resync would take the backlog of `to`.
  if (stored === undefined)
    return {
      remedy: `if the application runs on ${to}, set active to ${to}. Otherwise start its consumers on ${from}`,
    };
  if (reason !== 'used' && !isConnected.to) return resyncAdvice(situation);
  const drill = `if this is a drill, stop its consumers and resync from ${from} to ${to}`;
  const remedy = `${drill}. ${BOTH}. If the application has moved to ${to}, switch`;
  if (reason === 'used' && isConnected.to) return { remedy, command: commandOf('switch', situation) };
  return { remedy: `${remedy} from ${from} to ${to} while its consumers work there` };
}

function resyncAdvice(situation: StandbySituation): Advice {
  const { from, to, stored, isConnected } = situation;
  const moved = stored === from ? `switch to ${to}` : `set active to ${to}`;
  const first = isConnected.to ? `stop the consumers on ${to}, and ` : '';
  const remedy = `if the application runs on ${to}, ${moved}. ${BOTH}. If it belongs on ${from}, ${first}make ${to} a mirror`;
  return { remedy, command: commandOf('resync', situation) };
}

function failoverOf({ topic, subscription, from, to }: StandbySituation) {
  return ['switch', topic, subscription, '--lost', from, '--to', to];
}

function commandOf(name: string, { topic, subscription, from, to }: StandbySituation, destination = to) {
  return [name, topic, subscription, '--from', from, '--to', destination];
}

/** For a synced subscription that is also a replicated subscription of Pulsar. */
export function replicatedSubscriptionText(subscription: string) {
  return {
    cause: `Pulsar replicates ${subscription} too, so test consumers under that name on a standby would erase the backlog of the active cluster`,
    remedy: 'drill with a dry run, or under another name',
  };
}
