/** The ways in which a cut-over treats the clients of applications. Its steps know them only as a `ClientTreatment`. */
import { IsthmusError } from '../../core/errors.js';
import type { Clock, ClusterEnd, SwitchAddress } from '../../ports/index.js';
import type { GroupRun, MemberRun } from './group-run.js';
import { isUnfinished, type LoadedMember } from './members.js';
import { RestartedClients } from './restarted-clients.js';
import { SwitchedClients } from './switched-clients.js';

export interface ClientOptions {
  /** If given, the clients keep running, and wait at their address. Otherwise the operator stops and starts them. */
  readonly switchAddress?: SwitchAddress | undefined;
  /** How long to wait for running clients when their address is open again, in milliseconds. */
  readonly arrivalWaitMs?: number | undefined;
  readonly isForced?: boolean;
  /** `topic` is absent for a step of the whole group. */
  readonly onStep?: ((text: string, topic?: string) => void) | undefined;
}

export interface ClientTreatment {
  /** True if the clients wait at their address, so that producers stand still as long as consumers. */
  readonly keepsClients: boolean;
  /** How long the applications may wait for the move's copies, and for one step. In milliseconds. */
  readonly limits: { readonly copiesMs: number; readonly stepMs: number };
  /** Throws if a client must not be treated this way. Changes nothing. */
  plan(member: MemberRun): Promise<void>;
  /** Notes in the member which clients `sendTo` will wait for. */
  count(member: LoadedMember): Promise<void>;
  /** Resolves when no consumer uses a source. */
  takeOff(group: GroupRun): Promise<void>;
  /** Throws if a client has reached the destination before the commit. */
  checkNoneIsEarly(member: LoadedMember): Promise<void>;
  /** Lets the clients reach an end. */
  open(end: ClusterEnd): Promise<void>;
  /** Call it after `open`. It calls `finish` unless the clients may still be locked out, and rejects if one is missing. */
  awaitArrival(end: ClusterEnd, members: readonly LoadedMember[], finish: () => Promise<void>): Promise<void>;
}

/** Throws if an interrupted command may have closed the address, and this one could not open it. */
export function treatmentOf(
  members: readonly LoadedMember[],
  options: ClientOptions & { readonly clock: Clock; readonly signal: AbortSignal },
): ClientTreatment {
  const { switchAddress, onStep } = options;
  if (switchAddress !== undefined) return new SwitchedClients(switchAddress, options);
  if (!members.some(({ group }) => isUnfinished(group) && group?.keepsClients)) return new RestartedClients(onStep);
  throw new IsthmusError(
    'invalidOperation',
    'an interrupted cut-over may have closed the address of the clients. To open it, keep the clients running',
  );
}
