/** The problems of mirrors that no line of a synced subscription shows. */
import { commandFor } from './remedies.js';
import type { Condition } from './types.js';

type Place = Readonly<Record<'topic' | 'from' | 'to' | 'subscription', string>>;

/** The entries that a mirror has given up, and that no operator has accepted. `from` is the active cluster of that time. */
export interface GivenUp extends Omit<Place, 'to'> {
  readonly entries: number;
}

/** `end` removes only an unused mirror that isthmus has created on a classic topic. */
export function unselectedMirror(
  place: Place,
  kind: 'created' | 'foreign' | 'scalable',
): Condition & { readonly remedy: string } {
  const { topic, to, subscription } = place;
  const cause = `the configuration does not select ${subscription}, so isthmus does not sync its standby on ${to}, which collects a backlog`;
  const about = { code: 'mirrorNotSelected', place, cause } as const;
  const select = 'list it under subscriptions again, or';
  if (kind === 'created') return { ...about, remedy: `${select} remove the mirror`, command: ['end', topic] };
  const removal =
    kind === 'scalable'
      ? `curl -X DELETE "$ADMIN/admin/v2/scalable/${topic}/subscriptions/${encodeURIComponent(subscription)}"`
      : 'pulsar-admin topics unsubscribe';
  return {
    ...about,
    remedy: `${select} run its consumers on ${to}. If no application needs it there, remove it on ${to} with ${removal}`,
  };
}

/** Makes the problem of an unselected mirror critical, and keeps its remedy. */
export function unselectedNearQuota(condition: Condition): Condition {
  const cause = `the backlog on ${condition.place.to} is near a quota: ${condition.cause}`;
  return { ...condition, code: 'standbyNearQuota', cause };
}

export function givenUpCondition(place: Place, entries: number): Condition {
  const { from, to, subscription } = place;
  const count = `${entries.toLocaleString('en-US')} ${entries === 1 ? 'entry' : 'entries'}`;
  const cause = `to stay below a backlog quota, the mirror ${subscription} on ${to} has given up ${count} that consumers on ${from} will not get`;
  return { code: 'messagesGivenUp', place, cause, command: commandFor('accept-loss', place) };
}
