/** Says why a standby gets no acknowledgements, and names the one command that fits. */
import type { StandbyState, StandbyVerdict, Wait } from './standby-rule.js';

export interface StandbySituation {
  readonly topic: string;
  readonly subscription: string;
  /** The active cluster, and the standby. */
  readonly from: string;
  readonly to: string;
  /** True if a stored role names `from`. */
  readonly isStored: boolean;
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
  const { from, to, setting = from } = situation;
  const { state } = verdict;
  const overruled = setting === from ? '' : `the setting active names ${setting}, but the stored role of ${from} holds`;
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
  const advice = state === 'stopped' ? choiceOf(situation) : waitAdvice(verdict.reason, situation);
  return { state, failure: overruled ? `${cause}; ${overruled}` : cause, advice };
}

function waitText(reason: Wait, { from, to }: StandbySituation): string {
  const texts: Readonly<Record<Wait, string>> = {
    unanswered: `until ${from} and ${to} answer`,
    orphaned: `until ${from} has the subscription`,
    visited: `for a decision, because consumers have used the standby ${to}`,
    contested: 'for a decision, because consumers have used another standby',
    idle: `until consumers acknowledge on ${from}`,
    outOfSight: `until consumers acknowledge on ${from}, because others may have used ${to} unobserved`,
    unconfirmed: `until consumers acknowledge on ${from}, or the setting active names it`,
    uncompared: `until the backlogs of ${from} and ${to} are compared`,
    unproven: `for a decision, because nothing shows that consumers have processed all that is acknowledged on ${from}`,
  };
  return texts[reason];
}

type Advice = NonNullable<StandbyReport['advice']>;

function waitAdvice(reason: Wait, situation: StandbySituation): Advice {
  const { subscription, from, to, isStored } = situation;
  if (reason === 'unanswered' || reason === 'uncompared') return { remedy: 'check that both clusters answer' };
  if (reason === 'contested') return { remedy: 'settle that standby first' };
  if (reason === 'unproven' || reason === 'unconfirmed')
    return { remedy: `if the application runs on ${from}, set active to ${from}` };
  if (reason === 'orphaned' && isStored)
    return {
      remedy: `create it on ${from}. If no application needs ${subscription} any more, unsubscribe it on ${to}`,
    };
  if (reason === 'orphaned') return { remedy: `if the application runs on ${to}, correct the setting active` };
  return choiceOf(situation);
}

/** Only a person knows where the application belongs. The connected consumers choose which command is named. */
function choiceOf(situation: StandbySituation): Advice {
  const { from, to, isStored, isConnected } = situation;
  const moved = isStored ? `switch to ${to}` : `set active to ${to}`;
  // Only the setting speaks for `from` then, and a resync would take the backlog of `to`.
  if (!isStored && !isConnected.from)
    return { remedy: `if the application runs on ${to}, ${moved}. Otherwise start its consumers on ${from}` };
  const both = 'If both regions need every message, take it out of subscriptions';
  if (isStored && isConnected.to && !isConnected.from) {
    const remedy = `if this is a drill, stop its consumers and resync. ${both}. If the application has moved to ${to}, switch`;
    return { remedy, command: commandOf('switch', situation) };
  }
  const first = isConnected.to ? `stop the consumers on ${to}, and ` : '';
  const remedy = `if the application runs on ${to}, ${moved}. ${both}. If it belongs on ${from}, ${first}make ${to} a mirror`;
  return { remedy, command: commandOf('resync', situation) };
}

function commandOf(name: string, { topic, subscription, from, to }: StandbySituation, destination = to) {
  return [name, topic, subscription, '--from', from, '--to', destination];
}
