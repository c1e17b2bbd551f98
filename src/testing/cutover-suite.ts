/** Acceptance suite for `CutoverPorts`. Its `AuditedTopic` and `LockedSubscription` have suites of their own. */
import { parseEntry, type SegmentPlace, type SourcePosition } from '../modules/entry/index.js';
import type {
  CutoverPorts,
  CutoverRecord,
  CutoverStage,
  DeliveredEntry,
  SubscriptionCluster,
} from '../supervisor/ports/index.js';
import { check, checkEqual, type Eventually, type RegisterTest, type SuiteSetup, testsOf } from './suite/index.js';

/** A move that runs: a replicator copies from the source, which has no entries yet. The cut-over has not begun. */
export interface CutoverPortsSetup extends SuiteSetup {
  readonly ports: CutoverPorts;
  /** Returns the ports of the same move, as another process has them. */
  reopen(): Promise<CutoverPorts> | CutoverPorts;
  /** Tries to send one message to the source, with a new producer. Returns false if the source refuses it. */
  send(): Promise<boolean> | boolean;
  /** Creates a durable subscription of an application on the source, at its first message. */
  subscribe(name: string): Promise<void> | void;
}

type Made = CutoverPortsSetup & { readonly eventually: Eventually };

/** Has each kind of place, and an entry id that a number cannot hold. */
const MARKS: CutoverRecord['marks'] = {
  source: new Map<number, SegmentPlace>([
    [0, { ledgerId: 7n, entryId: 2n ** 63n - 1n }],
    [1, undefined],
    [2, 'end'],
  ]),
  destination: new Map<number, SegmentPlace>([
    [0, 'end'],
    [1, { ledgerId: 0n, entryId: 0n }],
    [2, undefined],
  ]),
};
const NO_MARKS: CutoverRecord['marks'] = { source: new Map(), destination: new Map() };

/** Registers the tests of `CutoverPorts`. `setup` starts a fresh move for each of them. */
export function testCutoverPorts(
  setup: () => Promise<CutoverPortsSetup> | CutoverPortsSetup,
  test: RegisterTest,
): void {
  const it = testsOf('CutoverPorts', setup, test);

  it('each record is stored with its marks, also for another process, until it is removed', async (made) => {
    const { ports } = made;
    const other = await made.reopen();
    check(ports.source.cluster !== ports.destination.cluster, 'the source and the destination have the same name');
    checkEqual(ports.compared.source.cluster, ports.source.cluster, 'the compared source has another name');
    checkEqual(textOf(await ports.load()), undefined, 'a move has a record before its cut-over');
    const fencing = { stage: 'fencing', marks: MARKS } as const;
    for (const record of [fencing, fencing, { stage: 'done', marks: NO_MARKS } as const, undefined, undefined]) {
      await ports.enter(record);
      checkEqual(
        textOf(await other.load()),
        textOf(record),
        'another process does not load the record that was entered',
      );
    }
  });

  it('the fence stops producers from the stage `fencing` on, until the record is removed', async (made) => {
    const { ports, eventually } = made;
    check(await made.send(), 'the source refuses a producer before the cut-over');
    check((await ports.whyUnfenced()) !== undefined, 'the source counts as fenced before the cut-over');
    for (const stage of ['fencing', 'done'] as const) await checkFenced(made, stage);
    await ports.enter(undefined);
    await eventually(() => made.send(), 'the source refuses producers after the record was removed');
    check((await ports.whyUnfenced()) !== undefined, 'the source counts as fenced although a producer has sent');
  });

  it('a terminated source accepts no message', async (made) => {
    for (const stage of ['fencing', 'done', 'terminated', 'terminated'] as const) await checkFenced(made, stage);
  });

  it('a subscription of the source is listed, and is created once on the destination, at the first message', async (made) => {
    const { ports, eventually } = made;
    checkEqual(await ports.subscriptions(), [], 'a subscription is listed that no application has created');
    await made.subscribe('billing');
    for (let i = 0; i < 3; i++) check(await made.send(), 'the source refuses a producer before the cut-over');
    const listed = (await ports.subscriptions()).map(({ name, consumers, backlog }) => ({ name, consumers, backlog }));
    checkEqual(listed, [{ name: 'billing', consumers: 0, backlog: 3 }], 'the subscriptions of the source are wrong');
    await eventually(
      async () => (await copiesOn(ports)) >= 3,
      'the replicator of the setup does not copy the messages',
    );
    await ports.createSubscription('billing');
    const backlog = await backlogOn(ports, { acknowledgesFirst: true });
    checkEqual(backlog, 3, 'a new subscription on the destination does not begin at the first message');
    await ports.createSubscription('billing');
    const left = await backlogOn(ports, { acknowledgesFirst: false });
    checkEqual(left, 2, 'creating a subscription again moves it');
  });

  it('both clusters show the entries after a position, the backlog is observed, and the cursors advance', async (made) => {
    const { ports, eventually } = made;
    const { source, destination } = ports;
    await made.subscribe('billing');
    for (let i = 0; i < 3; i++) check(await made.send(), 'the source refuses a producer before the cut-over');
    await eventually(
      async () => (await copiesOn(ports)) >= 3,
      'the replicator of the setup does not copy the messages',
    );
    for (const cluster of [source, destination]) await checkReads(cluster, 3);
    const backlog = [...(await source.observe('billing')).values()].reduce((sum, one) => sum + one.backlog, 0);
    checkEqual(backlog, 3, '`observe` returns a wrong backlog');
    const cursors = () => source.cursorsTo?.(destination.cluster) ?? destination.cursorsFrom(source.cluster);
    await eventually(
      async () => [...(await cursors()).values()].some(({ settled }) => settled !== undefined),
      'the cursors of the move do not show its copies',
    );
  });
}

async function checkReads(cluster: SubscriptionCluster, expected: number): Promise<void> {
  const layout = await cluster.layout();
  let count = 0;
  for (const [segmentId, end] of await cluster.ends()) {
    check(layout?.segments.has(segmentId) === true, `the layout of ${cluster.cluster} lacks a segment that has an end`);
    const read = async (after?: SourcePosition) => {
      const positions: SourcePosition[] = [];
      const reader = await cluster.read(segmentId, after, ({ position }) => positions.push(position));
      await reader.reach(end, new AbortController().signal).finally(() => reader.close());
      return positions;
    };
    const [first, ...others] = await read();
    if (first === undefined) continue;
    checkEqual(await read(first), others, `a read on ${cluster.cluster} does not begin after its position`);
    count += 1 + others.length;
  }
  checkEqual(count, expected, `the reads on ${cluster.cluster} up to the ends do not visit each entry once`);
}

async function checkFenced({ ports, send, eventually }: Made, stage: CutoverStage): Promise<void> {
  await ports.enter({ stage, marks: NO_MARKS });
  if (stage !== 'terminated') {
    await eventually(
      async () => (await ports.whyUnfenced()) === undefined,
      `the fence does not hold in the stage ${stage}`,
    );
  }
  check(!(await send()), `a producer can send in the stage ${stage}, although the source counts as fenced`);
}

/** The number of entries on the destination that are copies. */
async function copiesOn({ compared: { destination } }: CutoverPorts): Promise<number> {
  let count = 0;
  for (const segment of (await destination.layout()).active) {
    const through = await destination.end(segment);
    if (through === undefined) continue;
    for await (const page of destination.read(segment, { after: undefined, through }, new AbortController().signal)) {
      count += page.filter(({ bytes }) => parseEntry(bytes).metadata.markerType === undefined).length;
    }
  }
  return count;
}

async function backlogOn({ destination }: CutoverPorts, { acknowledgesFirst }: { acknowledgesFirst: boolean }) {
  const locked = await destination.lock('billing');
  try {
    const entries: (readonly [number, DeliveredEntry])[] = [];
    await locked.ends();
    await locked.read((segmentId, entry) => entries.push([segmentId, entry]));
    const [first] = entries;
    if (acknowledgesFirst && first) await locked.acknowledge(first[0], { upTo: first[1].position, entries: [] });
    return entries.length;
  } finally {
    await locked.close();
  }
}

function textOf(record: CutoverRecord | undefined) {
  // A place before the first entry means the same as no place.
  const sorted = (places: CutoverRecord['marks']['source']) =>
    [...places].filter(([, place]) => place !== undefined).sort(([a], [b]) => a - b);
  return record && [record.stage, sorted(record.marks.source), sorted(record.marks.destination)];
}
