/** Counts the items that the evidence and the plan of a switch hold, for a backlog and for one that is four times as long. */
import { expect, it, onTestFinished } from 'vitest';
import { encodeMessage, joinBuffers, parseEntry, restamp } from '../../../../src/modules/entry/index.js';
import { systemClock } from '../../../../src/platform/index.js';
import { ClassicTransfer } from '../../../../src/pulsar/classic/decide/index.js';
import { switchClassic } from '../../../../src/pulsar/classic/sync/index.js';
import { BacklogSet } from '../../../../src/supervisor/core/subscriptions/entry-set.js';
import { SegmentPlan, Unacknowledged } from '../../../../src/supervisor/core/subscriptions/index.js';
import type { DeliveredEntry, LockedSubscription } from '../../../../src/supervisor/ports/index.js';
import { planTransfer } from '../../../../src/supervisor/runtime/index.js';
import { SUBSCRIPTION, threeLogs } from '../../../pulsar/classic/decide/sync/twin-logs.js';
import { retainedBy } from '../../../support/retained.js';

const SHORT = 24_000;
const CONSUMED = 3_000;
/** One early message stays open. */
const isConsumed = (index: number) => index <= CONSUMED && index !== 100;

/** Collects the objects on which these methods are called. */
function collectHolders(): Set<object> {
  const holders = new Set<object>();
  const methods = [
    [Unacknowledged, 'add'],
    [SegmentPlan, 'add'],
    [BacklogSet, 'add'],
    [ClassicTransfer, 'plan'],
  ] as const;
  for (const [{ prototype }, name] of methods) {
    const method: (...args: unknown[]) => unknown = Reflect.get(prototype, name);
    Reflect.set(prototype, name, function (this: object, ...args: unknown[]) {
      holders.add(this);
      return method.apply(this, args);
    });
    onTestFinished(() => void Reflect.set(prototype, name, method));
  }
  return holders;
}

async function switchScalable(length: number): Promise<number> {
  const outer = { producerName: 'app', sequenceId: 1n, publishTimeMs: 1 };
  const bytes = joinBuffers(encodeMessage(new Uint8Array(1), { outer }));
  const at = (index: number) => ({ ledgerId: 1n, entryId: BigInt(index) });
  const lock = (cluster: string, entryAt: (index: number) => DeliveredEntry | undefined): LockedSubscription => ({
    cluster,
    ends: async () => new Map([[0, at(length)]]),
    async read(visit) {
      for (let index = 0; index < length; index++) {
        const entry = entryAt(index);
        if (entry !== undefined) visit(0, entry);
      }
    },
    acknowledge: async () => undefined,
    close: async () => undefined,
  });
  const from = lock('a', (index) => (isConsumed(index) ? undefined : { position: at(index), bytes }));
  const to = lock('b', (index) => {
    const copy = restamp(parseEntry(bytes), { replicatedFrom: 'a', sourcePosition: at(index) });
    return { position: at(index), bytes: joinBuffers(copy) };
  });
  const arrived = async (cluster: string) => new Map(cluster === 'b' ? [['a', []]] : []);
  const { acknowledged, unproven, notDelivered } = await planTransfer({ from, to, arrived, codecs: {} });
  expect([unproven, notDelivered]).toEqual([0, 0]);
  return acknowledged;
}

async function switchClassicTopic(length: number): Promise<number> {
  const [from, to] = threeLogs();
  from.publish(length, 1_000);
  from.send(to);
  for (const [index, entry] of from.entries.entries()) entry.isAcknowledged = isConsumed(index);
  const { acknowledged, unproven, notDelivered } = await switchClassic({
    ...{ from, to, others: [], subscription: SUBSCRIPTION, isDryRun: true, isForced: false, storedRanges: 10 },
    ...{
      confirm: async () => true,
      onWaiting: () => undefined,
      clock: systemClock,
      signal: new AbortController().signal,
    },
  });
  expect([unproven, notDelivered]).toEqual([0, 0]);
  return acknowledged;
}

it.each([
  ['scalable', switchScalable],
  ['classic', switchClassicTopic],
])('a switch of a %s topic holds no more items for a longer backlog', { timeout: 60_000 }, async (_, run) => {
  const holders = collectHolders();
  const heldFor = async (length: number) => {
    holders.clear();
    expect(await run(length)).toBe(CONSUMED);
    return retainedBy(holders);
  };
  const short = await heldFor(SHORT);
  expect(short).toBeGreaterThan(0);
  expect(await heldFor(4 * SHORT)).toBeLessThanOrEqual(short);
});
