/** The operator stops the consumers, and starts all applications on the destination. The fence stops the producers. */
import { IsthmusError } from '../../../modules/errors.js';
import type { ClusterEnd } from '../../ports/private/index.js';
import { withAttempts } from '../subscriptions/attempts.js';
import type { ClientTreatment, StoppedGroup } from './client-treatment.js';
import { listed, type MemberRun, onAll } from './members.js';
import { MAX_STALL_MS } from './run.js';

const CONSUMER_WAIT_MS = 600_000;
const POLL_MS = 250;

export class RestartedClients implements ClientTreatment {
  readonly keepsClients = false;
  /** A step has no limit of its own, because it may have to read the backlogs of a scalable source. Each wait in it has one. */
  readonly limits = { copiesMs: MAX_STALL_MS, stepMs: Number.POSITIVE_INFINITY };
  /** The subscriptions whose connected consumers have never requested messages. For those, a stop looks like an unload. */
  private readonly silent = new Map<MemberRun, readonly string[]>();

  constructor(private readonly onStep: ((text: string) => void) | undefined) {}

  async plan(_member: MemberRun): Promise<void> {}

  async count(): Promise<void> {}

  async checkNoneIsEarly(): Promise<void> {}

  async takeOff(group: StoppedGroup): Promise<void> {
    const { clock, signal, consumerWaitMs = CONSUMER_WAIT_MS } = group.options;
    for (const limitMs = clock.now() + consumerWaitMs; ; await clock.sleep(POLL_MS, signal)) {
      const looks = await onAll(group.pending, async (one) => {
        const { used, mayReturn } = await withAttempts(() => this.lookAt(one), group.options, one.run.retrying);
        if (used === '') return { used: [], mayReturn };
        if (clock.now() >= limitMs)
          throw new IsthmusError('invalidOperation', `consumers still use ${used}. Stop them first`);
        return { used: [group.all.length === 1 ? used : `${used} on ${one.topic}`], mayReturn };
      });
      const used = looks.flatMap((one) => one.used);
      if (used.length > 0) group.report(`stop the consumers of ${listed(used)} now`);
      else if (!looks.some(({ mayReturn }) => mayReturn)) return;
    }
  }

  async open(end: ClusterEnd): Promise<void> {
    this.onStep?.(
      end === 'destination'
        ? 'start producers and consumers on the destination now'
        : 'applications that you have stopped can start on the source again',
    );
  }

  awaitArrival(_end: ClusterEnd, _members: unknown, finish: () => Promise<void>): Promise<void> {
    return finish();
  }

  /** After an unload, a broker lists no consumer until the clients have reconnected. That does not show that they have stopped. */
  private async lookAt(member: MemberRun): Promise<{ used: string; mayReturn: boolean }> {
    const { run, ports } = member;
    const unusedAmong = async (names: readonly string[]) => {
      const unused = names.length === 0 ? [] : ((await ports.unusedSinceLoad?.()) ?? []);
      return names.filter((name) => unused.includes(name));
    };
    member.subscriptions = await run.subscriptions();
    const used = member.subscriptions.flatMap(({ name, consumers }) => (consumers > 0 ? name : []));
    const silent = this.silent.get(member);
    if (used.length > 0) {
      this.silent.set(member, await unusedAmong(silent ?? used));
      return { used: used.join(', '), mayReturn: true };
    }
    const lately = member.subscriptions.flatMap(({ name }) =>
      run.isLatelyLeft(name) && !silent?.includes(name) ? name : [],
    );
    if (lately.length === 0) return { used: '', mayReturn: false };
    // A consumer that has returned between the two requests has used its subscription, so only a third one shows it.
    const isBack = async () => (await run.subscriptions()).some(({ consumers }) => consumers > 0);
    return { used: '', mayReturn: (await unusedAmong(lately)).length > 0 || (await isBack()) };
  }
}
