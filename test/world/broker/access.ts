/** Tokens and rights. A token of the model is the name of its role and the time at which it expires. */
import type { Broker } from './broker.js';
import { partsOf } from './disk.js';

/** The role that needs no rights. */
export const ADMIN = 'admin';

export interface Credentials {
  readonly role: string;
  readonly expiresAtMs: number;
}

export const tokenOf = ({ role, expiresAtMs }: Credentials): string => `${role}.${expiresAtMs}`;

/** Undefined if the broker refuses the token. */
export function credentialsOf({ settings, loop }: Broker, token = ''): Credentials | undefined {
  if (!settings.hasTokens) return { role: ADMIN, expiresAtMs: Number.POSITIVE_INFINITY };
  const [role = '', time] = token.split('.');
  return Number(time) > loop.nowMs ? { role, expiresAtMs: Number(time) } : undefined;
}

/** `name` is that of a namespace or a topic. Without `action`, either of the two is enough. */
export function mayUse({ disk }: Broker, role: string, name: string, action?: 'produce' | 'consume'): boolean {
  if (role === ADMIN) return true;
  const { namespace, topic } = partsOf(name);
  const actions = [namespace, topic].flatMap((one) => disk.rights.get(one)?.[role] ?? []);
  return action === undefined ? actions.length > 0 : actions.includes(action);
}
