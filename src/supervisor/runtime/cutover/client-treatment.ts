/** A way to treat the clients of applications. The steps of a cut-over and of an undo know only this interface. */
import type { Clock } from '../../ports/index.js';
import type { ClusterEnd, SwitchAddress } from '../../ports/private/index.js';
import type { LoadedMember, MemberRun } from './members.js';

export interface ClientOptions {
  /** If given, the clients keep running, and wait at their address. Otherwise the operator stops and starts them. */
  readonly switchAddress?: SwitchAddress | undefined;
  /** How long to wait for running clients when their address is open again, in milliseconds. */
  readonly arrivalWaitMs?: number | undefined;
  readonly isForced?: boolean;
  /** `topic` is absent for a step of the whole group. */
  readonly onStep?: ((text: string, topic?: string) => void) | undefined;
}

/** The group whose clients are taken off its sources. */
export interface StoppedGroup {
  readonly all: readonly MemberRun[];
  readonly pending: readonly MemberRun[];
  readonly options: { readonly clock: Clock; readonly signal: AbortSignal; readonly consumerWaitMs?: number };
  report(step: string): void;
  limited<T>(what: string, step: () => Promise<T>): Promise<T>;
}

export interface ClientTreatment {
  /** True if the clients wait at their address, so that producers stand still as long as consumers. */
  readonly keepsClients: boolean;
  /** How long the applications may wait for the move's copies, and for one step. In milliseconds. */
  readonly limits: { readonly copiesMs: number; readonly stepMs: number };
  /** Throws if a client must not be treated this way. Changes nothing. */
  plan(member: MemberRun): Promise<void>;
  /** Notes in the member which clients `awaitArrival` will wait for. */
  count(member: LoadedMember): Promise<void>;
  /** Resolves when no consumer uses a source. */
  takeOff(group: StoppedGroup): Promise<void>;
  /** Throws if a client has reached the destination before the commit. */
  checkNoneIsEarly(member: LoadedMember): Promise<void>;
  /** Lets the clients reach an end. */
  open(end: ClusterEnd): Promise<void>;
  /** Call it after `open`. It calls `finish` unless the clients may still be locked out, and rejects if one is missing. */
  awaitArrival(end: ClusterEnd, members: readonly LoadedMember[], finish: () => Promise<void>): Promise<void>;
}
