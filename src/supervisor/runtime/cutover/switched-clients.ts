/**
 * All clients keep running, and wait at their closed address. Brokers cannot hold them: an exclusive producer on the destination
 * locks out the copies too, and a Go consumer ends for good when it is refused.
 */

import { IsthmusError, messageOf } from '../../../modules/errors.js';
import { refusingClients, whyStopped } from '../../core/inventory/index.js';
import type { Clock } from '../../ports/index.js';
import type { ClusterEnd, SwitchAddress } from '../../ports/private/index.js';
import type { ClientOptions, ClientTreatment, StoppedGroup } from './client-treatment.js';
import { type LoadedMember, listed, type MemberRun, onAll } from './members.js';

/** A client tries to reconnect three times within this time. */
const RECONNECT_MS = 1_000;
/** Clients pause for at most a minute between two attempts to connect. An interrupted command waits only briefly. */
const ARRIVAL_MS = { usual: 90_000, interrupted: 10_000 };
/** A wait for clients is reported after this time. */
const QUIET_WAIT_MS = 10_000;
const POLL_MS = 500;

export class SwitchedClients implements ClientTreatment {
  readonly keepsClients = true;
  readonly limits = { copiesMs: 30_000, stepMs: 60_000 };

  constructor(
    private readonly switchAddress: SwitchAddress,
    private readonly options: ClientOptions & { readonly clock: Clock; readonly signal: AbortSignal },
  ) {}

  async plan(member: MemberRun): Promise<void> {
    member.clientPlan = await clientsOf(member).plan();
    const reason = whyStopped([
      ...member.clientPlan,
      ...refusingClients(member.run.leftBehind ?? [], member.clientPlan),
    ]);
    if (reason !== undefined) refuse(reason);
    await this.checkNoneIsEarly(member);
  }

  /** If an interrupted command has closed the address, no client is connected, and the count of that command stays. */
  async count(member: LoadedMember): Promise<void> {
    const counts = await clientsOf(member).count?.('source');
    if (counts !== undefined && counts.size > 0) member.awaited = counts;
  }

  async takeOff(group: StoppedGroup): Promise<void> {
    const { clock, signal } = group.options;
    group.report('closing the address. If this command is killed, repeat it to open the address, or add --undo');
    await this.switchAddress('closed');
    await group.limited('disconnecting the clients', async () => {
      // Only clients behind a proxy have lost their connections. The others use the address just to find their broker.
      await onAll(group.pending, async (one) => {
        if ((await clientsOf(one).connectedTo('source')).length > 0) await clientsOf(one).disconnect();
      });
      await clock.sleep(RECONNECT_MS, signal);
      await onAll(group.pending, async (one) => {
        const [back, subscriptions] = await Promise.all([
          clientsOf(one).connectedTo('source'),
          one.run.subscriptions(),
          this.checkNoneIsEarly(one),
        ]);
        one.subscriptions = subscriptions;
        const used = one.subscriptions.flatMap(({ name, consumers }) => (consumers > 0 ? `a consumer of ${name}` : []));
        if (back.length + used.length === 0) return;
        const names = listed(back.length > 0 ? back : used);
        refuse(
          `clients still reach the source: ${names}. Their address must refuse connections, and end the open ones`,
        );
      });
    });
  }

  async checkNoneIsEarly(member: LoadedMember): Promise<void> {
    const early = await clientsOf(member).connectedTo('destination');
    if (early.length > 0)
      refuse(
        `clients use the destination before the cut-over: ${listed(early)}. The source lacks what they send there`,
      );
  }

  open(end: ClusterEnd): Promise<void> {
    return this.switchAddress(end);
  }

  async awaitArrival(end: ClusterEnd, members: readonly LoadedMember[], finish: () => Promise<void>): Promise<void> {
    const { clock, signal, onStep, isForced, arrivalWaitMs = ARRIVAL_MS.usual } = this.options;
    const [begunAtMs, never] = [clock.now(), new AbortController().signal];
    const arrivals = members.map((one) => new Arrival(one, end));
    const sum = (count: 'arrived' | 'expected') => arrivals.reduce((all, one) => all + one[count], 0);
    const counted = () => `${sum('arrived')} of ${sum('expected')} clients have arrived on the ${end}`;
    const missing = () => arrivals.filter(({ arrived, expected }) => arrived < expected);
    for (let isReported = false; ; await clock.sleep(POLL_MS, never)) {
      await onAll(missing(), (one) => one.look());
      const waitedMs = clock.now() - begunAtMs;
      if (missing().length === 0 || waitedMs >= (signal.aborted ? ARRIVAL_MS.interrupted : arrivalWaitMs)) break;
      if (isReported || waitedMs < QUIET_WAIT_MS) continue;
      isReported = true;
      onStep?.(`${counted()}. Waiting up to ${arrivalWaitMs / 1_000} s; check that their address leads there`);
    }
    // A single client shows that the address is open.
    const isOpen = sum('arrived') > 0 || sum('expected') === 0;
    if (isOpen || isForced) await finish();
    if (missing().length === 0)
      return onStep?.(
        sum('expected') === 0 ? `no client is known to wait, so none is expected on the ${end}` : counted(),
      );
    const names = listed(missing().flatMap((one) => one.describeMissing()));
    const ifEnded = isForced ? '' : ', and repeat the command. If they have ended, add --force';
    const remedy = isOpen
      ? 'Look at the logs of those applications'
      : `If they still run, let their address lead there${ifEnded}`;
    refuse(`${counted()}. Missing: ${names}. ${remedy}`);
  }
}

/** The clients of one topic that have reached an end. A client that has arrived counts even if it ends afterwards. */
class Arrival {
  readonly expected: number;
  private readonly lacking: Map<string, number>;
  private failure: string | undefined;

  constructor(
    private readonly member: LoadedMember,
    private readonly end: ClusterEnd,
  ) {
    this.lacking = new Map(member.awaited);
    this.expected = total(this.lacking);
  }

  get topic(): string {
    return this.member.topic;
  }

  get arrived(): number {
    return this.expected - total(this.lacking);
  }

  async look(): Promise<void> {
    try {
      const counts = await clientsOf(this.member).count?.(this.end);
      for (const [kind, before] of this.lacking) {
        const now = (this.member.awaited.get(kind) ?? 0) - (counts?.get(kind) ?? 0);
        if (now <= 0) this.lacking.delete(kind);
        else this.lacking.set(kind, Math.min(before, now));
      }
      this.failure = undefined;
    } catch (error) {
      this.failure = messageOf(error);
    }
  }

  describeMissing(): readonly string[] {
    if (this.failure !== undefined) return [`the clients of ${this.topic}, which cannot be listed (${this.failure})`];
    return Array.from(this.lacking, ([kind, count]) => `${kind} on ${this.topic}${count > 1 ? ` (${count})` : ''}`);
  }
}

function total(counts: ReadonlyMap<string, number>): number {
  return [...counts.values()].reduce((sum, count) => sum + count, 0);
}

/** A client that has reached the destination remembers its message ids, so it must not follow the address back. */
export async function checkNoneHasFollowed(member: LoadedMember): Promise<void> {
  const moved = await clientsOf(member).connectedTo('destination');
  if (moved.length > 0) refuse(`clients use the destination: ${listed(moved)}. Stop them before the undo`);
}

function clientsOf({ clients }: LoadedMember) {
  return clients ?? refuse('the clients of this move cannot keep running');
}

function refuse(reason: string): never {
  throw new IsthmusError('invalidOperation', reason);
}
