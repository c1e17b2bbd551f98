/** Works out the positions of all subscriptions from their cursors, with one read of the destination. */
import { type CursorRecord, hasReached } from '../../core/replication/index.js';
import {
  forgottenIn,
  type MoveCursors,
  MovedPosition,
  PartitionPass,
  Unacknowledged,
} from '../../core/subscriptions/index.js';
import { allEnded, ConcurrencyLimit } from '../../platform/index.js';
import type { HeldSubscription, MovePositions } from '../../ports/index.js';
import { Progress } from '../audit/progress.js';
import { TopicReader } from '../audit/reader.js';
import { SLICE_ENTRIES } from '../audit/verify.js';
import type { PlannedTransfer } from '../subscriptions/index.js';
import type { CutoverRun } from './run.js';

/** A pass skips at least this share of a slice. */
const MIN_SKIPPED = 0.0005;
/**
 * A preparation acknowledges nothing, so that a subscription can still be moved back on the source. The exceptions would prolong
 * the stop: a wide topic, and a subscription with more single acknowledgements than this share of a slice.
 */
const MAX_SINGLES = 0.05;
/**
 * A topic is wide if its subscriptions times its partitions exceed this. A broker creates a ledger at the first acknowledgement of
 * each, and lists each lock in its statistics. So only one partition stays locked, which refuses a consumer of the whole topic.
 */
const MAX_CURSORS = 1_000;
/** How many subscriptions are worked on at once. Each sends a request for every partition. */
const AT_ONCE = 16;

/** Reads the destination in slices, and stores the positions after each. */
export async function preparePositions(run: CutoverRun, ports: MovePositions, names: readonly string[]): Promise<void> {
  const { clock, signal, sliceEntries = SLICE_ENTRIES } = run.options;
  await ports.create(names, (name) => {
    signal.throwIfAborted();
    const count = names.indexOf(name) + 1;
    if (count % 10 === 0) run.report(`creating the subscriptions on the destination: ${count} of ${names.length}`);
  });
  const report = (text: string) => run.report(`preparing the subscriptions: ${text}`);
  const progress = new Progress([run.ports.compared.destination], clock, report, run.positions.readBytes);
  for (let isDone = false; !isDone; ) {
    const pass = await Pass.begin(run, ports, names);
    isDone = await pass.read(sliceEntries, progress);
    await run.save();
    const early = pass.positions.filter(
      (one) => (isDone && pass.isWide) || one.singleEntries > sliceEntries * MAX_SINGLES,
    );
    const turns = new ConcurrencyLimit(AT_ONCE);
    const acknowledgeEarly = async (one: MovedPosition) => {
      const held = await ports.destination.hold(one.name, []);
      await acknowledge(one, held).finally(() => held.close());
    };
    await allEnded(early.map((one) => turns.run(() => acknowledgeEarly(one), signal)));
  }
}

/** Plans the transfers of subscriptions, in the order of `names`. The caller closes `locks`. */
export async function planPositions(
  run: CutoverRun,
  ports: MovePositions,
  names: readonly string[],
  locks: Pick<HeldSubscription, 'close'>[],
  areRunning: boolean,
): Promise<readonly PlannedTransfer[]> {
  const pass = await Pass.begin(run, ports, names);
  const turns = { source: new ConcurrencyLimit(AT_ONCE), destination: new ConcurrencyLimit(AT_ONCE) };
  const hold = async (side: keyof typeof turns, one: MovedPosition) => {
    const held = await ports[side].hold(one.name, [...one[side].keys()].slice(0, pass.isWide ? 1 : undefined));
    locks.push(held);
    if (side === 'source')
      await held.readBatches(one.backlogs(), (partition, batch) => one.addBatch(partition, batch), run.options.signal);
    return { one, held };
  };
  const holdAll = (side: keyof typeof turns) =>
    allEnded(pass.positions.map((one) => turns[side].run(() => hold(side, one), run.options.signal)));
  const destinations = holdAll('destination');
  const sources = areRunning ? Promise.resolve() : holdAll('source');
  await allEnded<unknown>([destinations, sources.then(() => pass.read(Number.POSITIVE_INFINITY))]);
  return (await destinations).map(({ one, held }) => ({ ...pass.countsOf(one), apply: () => acknowledge(one, held) }));
}

async function acknowledge(one: MovedPosition, held: HeldSubscription): Promise<void> {
  const calls = Array.from(one.destination.keys(), async (partition) => {
    for (const acknowledgement of one.acknowledgements(partition)) await held.acknowledge(partition, acknowledgement);
  });
  await allEnded(calls);
}

class Pass {
  readonly positions: readonly MovedPosition[];
  private readonly partitionOf: ReadonlyMap<bigint, number>;

  private constructor(
    private readonly run: CutoverRun,
    private readonly cursors: MoveCursors,
    private readonly records: ReadonlyMap<number, CursorRecord>,
    names: readonly string[],
  ) {
    const rests = () => new Unacknowledged(run.ports.source.cluster, new Map(), run.options.codecs, true);
    this.positions = names.map(
      (name) => new MovedPosition(name, cursors, rests(), run.positions.subscriptions.get(name)),
    );
    this.partitionOf = new Map(
      [...cursors.source].flatMap(([partition, { ledgers }]) => ledgers.map(({ ledgerId }) => [ledgerId, partition])),
    );
  }

  static async begin(run: CutoverRun, ports: MovePositions, names: readonly string[]): Promise<Pass> {
    const destination = await ports.destination.cursors();
    const [source, records] = await Promise.all([ports.source.cursors(), run.ports.compared.cursors.load()]);
    run.checkStepBack(records);
    const hasLost = [...run.positions.surveys].some(([partition, { first, seen }]) => {
      const ledgers = destination.get(partition)?.ledgers ?? [];
      return (
        first && !(ledgers.some(({ ledgerId }) => ledgerId === first.ledgerId) && hasReached(ledgers.at(-1), seen))
      );
    });
    if (hasLost) run.dropPositions('the destination has deleted messages since they were compared');
    const pass = new Pass(run, { source, destination }, records, names);
    const unknown = pass.positions.find((one) => one.source.size === 0 || one.destination.size === 0);
    if (unknown !== undefined) throw new Error(`the brokers report no position of the subscription ${unknown.name}`);
    return pass;
  }

  get isWide(): boolean {
    const { source, destination } = this.cursors;
    return this.positions.length * Math.max(source.size, destination.size) > MAX_CURSORS;
  }

  /** Reads about `maxNew` entries that no pass has seen. Returns true if that were all. */
  async read(maxNew: number, progress?: Progress): Promise<boolean> {
    const { run, positions, partitionOf } = this;
    const { clock, signal, sliceEntries = SLICE_ENTRIES } = run.options;
    const reader = new TopicReader(run.ports.compared.destination, { clock, signal, pace: progress?.add });
    const from = run.ports.source.cluster;
    const arrivals = new Map([[from, forgottenIn(this.records)]]);
    const shared = { positions, partitionOf, from, arrivals, minSkipped: sliceEntries * MIN_SKIPPED };
    const surveys = new Map(run.positions.surveys);
    let { readBytes } = run.positions;
    let added = 0;
    const isDone = await reader.each(await reader.layout(), async (segment) => {
      const partition = segment.segmentId;
      const ledgers = this.cursors.destination.get(partition)?.ledgers ?? [];
      const before = surveys.get(partition);
      const pass = new PartitionPass({ ...shared, partition, ledgers }, before);
      surveys.set(partition, pass.survey);
      while (added < maxNew) {
        let goesOn = true;
        await reader.read(segment, pass.skip(), ledgers.at(-1), (entry) => {
          if (!hasReached(before?.seen, entry.position)) {
            added++;
            readBytes += entry.bytes.length;
          }
          goesOn = pass.add(entry) && (added < maxNew || pass.survey.seen === before?.seen);
          return goesOn;
        });
        if (!goesOn) continue;
        pass.end();
        return true;
      }
      return false;
    });
    const subscriptions = new Map(positions.map(({ name, prepared }) => [name, prepared]));
    run.setPositions({ surveys, subscriptions, readBytes }, reader);
    return isDone;
  }

  countsOf(one: MovedPosition): Omit<PlannedTransfer, 'apply'> {
    const stored = { messages: 0, unproven: 0 };
    for (const [partition, { messages, unproven }] of this.run.positions.surveys) {
      if (!one.destination.has(partition)) continue;
      stored.messages += messages;
      stored.unproven += unproven;
    }
    // An entry that an operator has skipped has no copy, and may be unreadable. It counts as one message.
    const skipped = [...this.records].flatMap(([partition, record]) =>
      record.skipped.filter((position) => one.source.has(partition) && !one.isConsumed({ position, partition })),
    );
    const counts = one.counts(stored);
    return { ...counts, notDelivered: counts.notDelivered + skipped.length };
  }
}
