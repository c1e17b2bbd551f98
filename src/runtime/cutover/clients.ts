/**
 * Gets the clients off the sources of a group. Either the operator stops the consumers, or all clients wait at their closed address.
 * Brokers cannot hold them: an exclusive producer on the destination locks out the copies too, and a Go consumer ends for good when
 * it is refused.
 */
import { IsthmusError } from '../../core/errors.js';
import { whyStopped } from '../../core/inventory/index.js';
import type { SwitchAddress } from '../../ports/index.js';
import type { GroupRun, MemberRun } from './group-run.js';
import { isUnfinished, type LoadedMember, listed, onAll } from './members.js';

const CONSUMER_WAIT_MS = 600_000;
const POLL_MS = 250;
/** A client tries to reconnect three times within this time. */
const RECONNECT_MS = 1_000;

export async function untilConsumersStop(group: GroupRun): Promise<void> {
  const { clock, signal, consumerWaitMs = CONSUMER_WAIT_MS } = group.options;
  for (const limitMs = clock.now() + consumerWaitMs; ; await clock.sleep(POLL_MS, signal)) {
    const used = await onAll(group.pending, async (one) => {
      one.subscriptions = await one.ports.subscriptions();
      const names = one.subscriptions.flatMap(({ name, consumers }) => (consumers > 0 ? name : [])).join(', ');
      if (names === '') return [];
      if (clock.now() >= limitMs) refuse(`consumers still use ${names}. Stop them first`);
      return group.all.length === 1 ? names : `${names} on ${one.topic}`;
    });
    if (used.flat().length === 0) return;
    group.report(`stop the consumers of ${listed(used.flat())} now`);
  }
}

/** Throws if a connected client can skip messages or end on the destination, unless the move accepts that. */
export async function planClients(group: GroupRun, member: MemberRun): Promise<void> {
  if (!group.keepsClients) return;
  member.clientPlan = await clientsOf(member).plan();
  const reason = whyStopped(member.clientPlan);
  if (reason !== undefined) refuse(reason);
  await checkDestinationUnused(member);
}

export async function holdClients(group: GroupRun, switchAddress: SwitchAddress): Promise<void> {
  const { clock, signal } = group.options;
  group.report('disconnecting the clients');
  await switchAddress('closed');
  // Only clients behind a proxy have lost their connections. The others use the address just to find their broker.
  await onAll(group.pending, async (one) => {
    if ((await clientsOf(one).connectedTo('source')).length > 0) await clientsOf(one).disconnect();
  });
  await clock.sleep(RECONNECT_MS, signal);
  await onAll(group.pending, async (one) => {
    const [back] = await Promise.all([clientsOf(one).connectedTo('source'), checkDestinationUnused(one)]);
    if (back.length > 0)
      refuse(
        `clients still reach the source: ${listed(back)}. Their address must refuse connections, and end the open ones`,
      );
  });
}

export async function checkDestinationUnused(member: MemberRun): Promise<void> {
  const early = await clientsOf(member).connectedTo('destination');
  if (early.length > 0)
    refuse(`clients use the destination before the cut-over: ${listed(early)}. The source lacks what they send there`);
}

/** A client that has reached the destination remembers its message ids, so it must not follow the address back. */
export async function checkNoneHasFollowed(member: LoadedMember): Promise<void> {
  const moved = await clientsOf(member).connectedTo('destination');
  if (moved.length > 0) refuse(`clients use the destination: ${listed(moved)}. Stop them before the undo`);
}

/** Throws if an interrupted command may have closed the address, and this one could not open it. */
export function checkCanOpen(members: readonly LoadedMember[], switchAddress: SwitchAddress | undefined): void {
  if (switchAddress === undefined && members.some(({ group }) => isUnfinished(group) && group?.keepsClients))
    refuse('an interrupted cut-over may have closed the address of the clients. To open it, keep the clients running');
}

function clientsOf({ clients }: LoadedMember) {
  return clients ?? refuse('the clients of this move cannot keep running');
}

function refuse(reason: string): never {
  throw new IsthmusError('invalidOperation', reason);
}
