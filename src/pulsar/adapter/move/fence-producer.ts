/**
 * Locks all other producers out of one partition or segment. A broker removes a fenced producer only when its last send is stored,
 * and then forgets that the topic has an exclusive one. If a producer waits for exclusive access, the broker promotes that one
 * instead. So a new fence is followed by more such waiters than there are producers.
 */
import { RETRY, randomId, retry } from '../../../platform/index.js';
import {
  type Producer,
  type ProducerOptions,
  type PulsarClient,
  type Refusal,
  reasonOf,
  SERVER_ERROR,
} from '../protocol/index.js';
import { openLink } from '../remote/index.js';

/** Waiters for the producers that connect between their count and the fence. */
const SPARE_WAITERS = 3;
/** Is in the names of a fence with waiters, and of those. */
const GUARDED = '.guarded.';

export function fenceNamePrefix(subscriptionPrefix: string): string {
  return `${subscriptionPrefix}.fence.`;
}

export interface FencePlace {
  readonly client: PulsarClient;
  readonly topic: string;
  readonly subscriptionPrefix: string;
}

/** True for a producer of a fence that still has its waiters. */
export function isGuarded(producerName: string): boolean {
  return producerName.includes(GUARDED);
}

/** The fence of one Pulsar topic. Calls must not overlap. */
export class FenceProducers {
  /** The names of the present fence and of its waiters begin with this. Undefined while no fence is needed or open. */
  private name: string | undefined;
  private hasWaiters = false;
  private present: readonly Producer[] = [];
  /** They stay open until the next check. The broker can still be promoting one, and its close would then end the lock. */
  private displaced: readonly Producer[] = [];

  constructor(
    private readonly place: FencePlace,
    /** The broker or the network has closed the fence. */
    private readonly onLost: () => void,
  ) {}

  get isOpen(): boolean {
    return this.name !== undefined;
  }

  /** Takes the number of connected producers. Rejects if the fence is refused. A terminated topic counts as fenced. */
  async open(producers: Promise<number>): Promise<void> {
    // A terminated topic remembers a fence that it has refused, and then refuses all producers as busy instead of terminated.
    if (!isTerminated(await tryToProduce(this.place))) await this.guard(await producers);
  }

  /**
   * Takes the producers that the broker lists, and sets the fence again if they show a need. With `maySettle`, a fence whose
   * producers have all left is replaced by one without waiters. Only that removes them: a broker keeps closed ones in its queue.
   */
  async check(listed: readonly string[], maySettle: boolean): Promise<void> {
    const { name, displaced } = this;
    if (name === undefined) return;
    if (listed.length === 0 || !listed.every((one) => one.startsWith(name))) await this.guard(listed.length);
    else if (this.hasWaiters && maySettle) {
      // At a limit of producers, the broker refuses the replacement. The fence then holds as it is.
      this.hasWaiters = false;
      await this.replace(0);
    }
    this.displaced = this.displaced.slice(displaced.length);
    await closeAll(displaced);
  }

  async close(): Promise<void> {
    const all = [...this.displaced, ...this.present];
    [this.name, this.displaced, this.present] = [undefined, [], []];
    await closeAll(all);
  }

  private async guard(producers: number): Promise<void> {
    const refusal = await this.replace(producers + SPARE_WAITERS);
    if (refusal === undefined) return;
    await this.close();
    if (!isTerminated(refusal)) throw new Error(`${this.place.topic}: ${reasonOf(refusal)}`);
  }

  /** The waiters follow the fence without waiting for its answer, because the first fenced producer leaves within a millisecond. */
  private async replace(waiters: number): Promise<Refusal | undefined> {
    const { place } = this;
    const name = `${fenceNamePrefix(place.subscriptionPrefix)}${randomId()}${waiters > 0 ? GUARDED : ''}`;
    let isLost = false;
    const onClosed = () => {
      isLost = true;
      if (this.name === name) this.onLost();
    };
    const [fence, ...others] = await Promise.all([
      open(place, { name, access: 'exclusiveWithFencing' }, onClosed),
      ...Array.from({ length: waiters }, (_, i) =>
        open(place, { name: `${name}${i}`, access: 'waitForExclusive' }, () => undefined),
      ),
    ]);
    const opened = others.flatMap((one) => ('type' in one ? [] : one));
    if ('type' in fence) return closeAll(opened).then(() => fence);
    this.displaced = [...this.displaced, ...this.present];
    [this.name, this.hasWaiters, this.present] = [name, waiters > 0, [...opened, fence]];
    if (isLost) this.onLost();
    return undefined;
  }
}

async function closeAll(producers: readonly Producer[]): Promise<void> {
  await Promise.all(producers.map((one) => one.close()));
}

/** The refusals that describe the topic. Any other one is a failed request, and shows nothing. */
const ANSWERS = [
  'authorization',
  'quotaHold',
  'quotaException',
  'topicNotFound',
  'topicTerminated',
  'producerBusy',
  'producerFenced',
] as const;

/** Opens an ordinary producer, and closes it again. */
export async function tryToProduce(place: FencePlace): Promise<Refusal | undefined> {
  const attempt = async () => {
    const trial = await open(place, { name: `${place.subscriptionPrefix}.trial.${randomId()}` }, () => undefined);
    if (!('type' in trial)) return void (await trial.close());
    if (trial.type === 'refused' && ANSWERS.some((name) => trial.code === SERVER_ERROR[name])) return trial;
    throw new Error(`a producer on ${place.topic}, which the fence needs: ${reasonOf(trial)}`);
  };
  return retry(attempt, RETRY.moment);
}

function isTerminated(refusal: Refusal | undefined): boolean {
  return refusal?.type === 'refused' && refusal.code === SERVER_ERROR.topicTerminated;
}

async function open(
  { client, topic }: FencePlace,
  options: Pick<ProducerOptions, 'name' | 'access'>,
  onClosed: () => void,
): Promise<Producer | Refusal> {
  const events = { onReceipt: () => undefined, onSendError: () => undefined, onClosed };
  const opened = await openLink(client, { topic, ...options, connection: 'control' }, events);
  return opened.type === 'opened' ? opened.producer : opened;
}
