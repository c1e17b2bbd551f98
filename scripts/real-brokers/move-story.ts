/**
 * Moves a topic under load, kills isthmus twice, and cuts over. Then it compares what the applications have sent and received. It
 * uses no code of isthmus for that.
 */
import type { Applications } from './applications.js';
import type { ClassicConsumerSettings, ClassicProducerSettings, Received } from './classic-client.js';
import type { ReplicatorProcess } from './replicator.js';

export interface MoveStory {
  readonly topic: string;
  readonly source: Applications;
  readonly destination: Applications;
  /** Starts the process that runs the move. */
  readonly start: () => Promise<ReplicatorProcess>;
  readonly producer?: ClassicProducerSettings;
  /** The settings in which the producer on the destination differs. */
  readonly laterProducer?: ClassicProducerSettings;
  /** Runs before the verdict reads what the source would still deliver. */
  readonly beforeVerdict?: () => Promise<unknown>;
  readonly onStep?: (text: string) => void;
}

export interface SubscriptionVerdict {
  readonly onSource: number;
  readonly onDestination: number;
  /** Confirmed messages that no consumer has got. */
  readonly lost: number;
  /** Deliveries of the destination beyond those that the source would make. A fenced producer can store a message twice there. */
  readonly doubled: number;
  /** Messages that came after a later one of their key, on the same topic or across the cut-over. Not judged for Shared. */
  readonly outOfOrder: number;
  /** Keys whose moved messages are in another partition or segment than those of the destination's own producer. */
  readonly misplacedKeys: number;
  /** Keys of a Key_Shared subscription that have reached more than one consumer. */
  readonly splitKeys: number;
}

export interface MoveVerdict {
  readonly sent: number;
  /** From the last confirmation on the source to the first one on the destination. */
  readonly producersStoppedMs: number;
  /** How long the whole command `isthmus cutover` ran. */
  readonly commandMs: number;
  /** The output of `isthmus cutover`. */
  readonly output: string;
  /** The status after the cut-over. The story ends the program then. */
  readonly status: Awaited<ReturnType<ReplicatorProcess['status']>>;
  readonly subscriptions: Readonly<Record<string, SubscriptionVerdict>>;
}

const SUBSCRIPTIONS: readonly ClassicConsumerSettings[] = [
  { subscription: 'by-key', type: 'Key_Shared', consumers: 2 },
  { subscription: 'shared', type: 'Shared', consumers: 2 },
  { subscription: 'failover', type: 'Failover', consumers: 2 },
];

/** The consumers stop after this number of messages on the source, so that each subscription has a backlog. */
const CONSUMED = 700;
const LATER_MESSAGES = 600;
const QUIET_MS = 3_000;

export async function runMoveStory(story: MoveStory): Promise<MoveVerdict> {
  const { topic, source, destination, producer, laterProducer, onStep = () => undefined } = story;
  for (const one of SUBSCRIPTIONS) await source.subscribe(one);
  const producing = source.produce({ ratePerSecond: 200, ...producer });
  producing.catch(() => undefined);
  try {
    // Pulsar gives a whole batch to one Key_Shared consumer, so several of them need batches by key.
    const consumersOf = ({ type }: ClassicConsumerSettings) =>
      type === 'Key_Shared' && producer?.batching !== 'byKey' ? 1 : 2;
    const consuming = Promise.all(
      SUBSCRIPTIONS.map((one) =>
        source.consume({
          ...one,
          consumers: consumersOf(one),
          count: CONSUMED,
          leavesEach: one.type === 'Shared' ? 7 : 0,
        }),
      ),
    );
    onStep('a producer and three subscriptions use the source, and the move begins');
    const isthmus = await story.start();
    for (const _ of [1, 2]) {
      await untilCopying(isthmus);
      await isthmus.kill();
      onStep('isthmus is killed, and starts again');
      await isthmus.restart();
    }
    await untilCopying(isthmus);
    const onSource = await consuming;
    onStep(`isthmus cutover ${topic}`);
    const begunAtMs = performance.now();
    const { code, output } = await isthmus.call('cutover', topic);
    const commandMs = performance.now() - begunAtMs;
    if (code !== 0) throw new Error(`the cut-over has failed:\n${output}\n${isthmus.log}`);
    const before = await producing.end();
    const after = await destination.produce({
      ...producer,
      ...laterProducer,
      first: before.next,
      count: LATER_MESSAGES,
    });
    const stored = [...before.stored, ...after.stored];
    const status = await isthmus.status();
    // The program locks consumers out of the source, and the verdict needs what the source would still deliver.
    await isthmus.kill();
    await story.beforeVerdict?.();
    const verdicts = SUBSCRIPTIONS.map(async (one, i) => {
      const consumed = onSource[i] ?? [];
      // The source has its own repeats if a batch was acknowledged in part.
      const [left, arrived] = await Promise.all([
        source.consume({
          ...one,
          consumers: 1,
          quietMs: QUIET_MS,
          atLeast: before.stored.length - consumed.length,
          acknowledge: false,
        }),
        destination.consume({ ...one, quietMs: QUIET_MS, atLeast: stored.length - consumed.length }),
      ]);
      const deliveries = { stored, firstLater: before.next, onSource: consumed, left, arrived };
      const verdict = judge(one, deliveries);
      if (verdict.doubled > 0)
        console.error([one.type, ...describeDoubled(deliveries), output, isthmus.log].join('\n'));
      return [one.type, verdict] as const;
    });
    const subscriptions = Object.fromEntries(await Promise.all(verdicts));
    const producersStoppedMs = after.firstAtMs - before.lastAtMs;
    return { sent: stored.length, producersStoppedMs, commandMs, output, status, subscriptions };
  } finally {
    await producing.end();
  }
}

/** Waits until the present process has stored new copies. Its cursor follows a second later, so a kill leaves copies after it. */
function untilCopying(isthmus: ReplicatorProcess): Promise<unknown> {
  return isthmus.until('the move copies', ({ topics }) =>
    topics.some(({ directions }) => directions.some(({ counters }) => counters.verbatimEntries + counters.parts > 20)),
  );
}

export interface Deliveries {
  readonly stored: readonly number[];
  /** The number of the first message that was sent to the destination. */
  readonly firstLater: number;
  /** The messages that were acknowledged on the source, and those that it would still deliver. */
  readonly onSource: readonly Received[];
  readonly left: readonly Received[];
  /** The messages that the destination has delivered. */
  readonly arrived: readonly Received[];
}

/** Shows who has doubled a message: a producer on either topic, the move, or the transfer of a subscription. */
function describeDoubled({ stored, firstLater, onSource, left, arrived }: Deliveries): readonly string[] {
  return [...new Set(arrived.map(({ number }) => number))].flatMap((number) => {
    const timesIn = (all: readonly Received[]) => all.filter((one) => one.number === number).length;
    if (timesIn(arrived) <= (number < firstLater ? timesIn(left) : 1)) return [];
    const sent = `${stored.includes(number) ? 'confirmed' : 'unconfirmed'}; the destination's own begin at ${firstLater}`;
    return `message ${number} (${sent}): consumed ${timesIn(onSource)}, left on the source ${timesIn(left)}, arrived ${timesIn(arrived)}`;
  });
}

export function judge({ type }: Pick<ClassicConsumerSettings, 'type'>, deliveries: Deliveries): SubscriptionVerdict {
  const { stored, firstLater, onSource, arrived } = deliveries;
  const numbers = (messages: readonly Received[]) => new Set(messages.map(({ number }) => number));
  const [seen, left] = [numbers([...onSource, ...arrived]), numbers(deliveries.left)];
  const due = new Map<number, number>();
  for (const { number } of deliveries.left) due.set(number, (due.get(number) ?? 0) + 1);
  const times = new Map<number, number>();
  let doubled = 0;
  // A repeat that the source stores too comes after later messages of its key there as well.
  const ordered = arrived.filter(({ number }) => {
    const time = (times.get(number) ?? 0) + 1;
    times.set(number, time);
    const isDue = time <= (number < firstLater ? (due.get(number) ?? 0) : 1);
    if (!isDue) doubled++;
    return time === 1 || !isDue;
  });
  const latest = new Map<string, number>();
  const late = [...onSource.filter(({ number }) => !left.has(number)), ...ordered].filter(({ key, number }) => {
    const before = latest.get(key) ?? -1;
    latest.set(key, Math.max(before, number));
    return number < before;
  });
  const keysWithSeveral = (placeOf: (message: Received) => number) => {
    const first = new Map(arrived.map((message) => [message.key, placeOf(message)]));
    return new Set(arrived.flatMap((message) => (first.get(message.key) === placeOf(message) ? [] : message.key))).size;
  };
  return {
    onSource: onSource.length,
    onDestination: arrived.length,
    lost: stored.filter((number) => !seen.has(number)).length,
    doubled,
    outOfOrder: type === 'Shared' ? 0 : late.length,
    misplacedKeys: keysWithSeveral(({ partition }) => partition),
    splitKeys: type === 'Key_Shared' ? keysWithSeveral(({ consumer }) => consumer) : 0,
  };
}
