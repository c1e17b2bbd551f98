/** `replicateTopic`: what it makes of a link, and its CPU time beside a bare `SendQueue` with the same store and receiver. */
import { setTimeout as wait } from 'node:timers/promises';
import { formatOffer } from 'isthmus/dedup-keys';
import { replicateTopic, type Segment, SendQueue } from 'isthmus/send-queue';
import { type Candidate, measure, type Row, rowOf } from './harness.js';
import { FORMAT, LAYOUT, LoopDestination, LoopSource, type SizedBatch } from './loop-host.js';
import { FAR, type LinkCase, NEAR, runOnLink } from './loop-link.js';

const SEGMENT = LAYOUT.active[0] as Segment;
/** What the loop reads at once. */
const BATCHES_PER_READ = 256;

type Copy = (source: LoopSource, destination: LoopDestination, allStored: Promise<void>) => Promise<void>;

const withLoop: Copy = async (source, destination, allStored) => {
  const stop = new AbortController();
  replicateTopic(source, destination, {
    destinationCluster: 'west',
    format: FORMAT,
    wait,
    signal: stop.signal,
    onError: console.error,
  });
  await allStored;
  stop.abort();
};

/** The least that a host must do: no checks of its reads, no limits, no progress, and no care for failures. */
const withBareQueue: Copy = async (source, destination) => {
  const options = { sourceCluster: 'east', segment: SEGMENT, parents: [], decode: FORMAT.decode };
  const queue = new SendQueue(options);
  queue.start([{ ...SEGMENT, snapshot: { producers: {} } }]);
  for (;;) {
    for (const batch of await source.read(SEGMENT, queue.readAfter, BATCHES_PER_READ)) queue.add(batch);
    const taken = queue.take().filter((copy) => copy.kind === 'verbatim');
    if (taken.length === 0) return;
    const copies = taken.map(({ offer, data }) => ({ segmentId: 0, createdAtMs: 1, offer: formatOffer(offer), data }));
    const [response] = await destination.store({ producer: queue.producer, copies });
    for (const [i, copy] of taken.entries()) queue.settle(copy, response?.answers[i]);
  }
};

function backlogOf(name: string, batch: SizedBatch, copy: Copy): Candidate {
  return {
    name,
    async run(count) {
      const source = new LoopSource();
      for (let i = 0; i < count; i++) source.append(batch);
      let stored = 0;
      let onAllStored = (): void => undefined;
      const allStored = new Promise<void>((resolve) => {
        onAllStored = resolve;
      });
      const destination = new LoopDestination(() => {
        if (++stored === count) onAllStored();
      });
      const before = process.cpuUsage();
      await copy(source, destination, allStored);
      const { user, system } = process.cpuUsage(before);
      if (stored !== count) throw new Error(`${name} has stored ${stored} of ${count} batches`);
      return ((user + system) * 1_000) / count;
    },
  };
}

async function linkRows(linkCase: Omit<LinkCase, 'load'>): Promise<Row[]> {
  const name = `${linkCase.link.name}, ${linkCase.order}`;
  const half = await runOnLink({ ...linkCase, load: 0.5 });
  const full = await runOnLink({ ...linkCase, load: 2 });
  return [
    { ...rowOf(`loop, half load, ${name}: sent`, 'stored', half.sentBytes, half.storedBytes), unit: 'bytes' },
    rowOf(
      `loop, half load, ${name}: longest wait`,
      'round trip',
      half.longestWaitMs * 1e6,
      linkCase.link.oneWayMs * 2e6,
    ),
    { ...rowOf(`loop, backlog, ${name}: sent`, 'stored', full.sentBytes, full.storedBytes), unit: 'bytes' },
    { ...rowOf(`loop, backlog, ${name}: stored`, 'capacity', full.storedBytes, full.capacityBytes), unit: 'bytes' },
  ];
}

export async function loopRows(): Promise<Row[]> {
  const rows: Row[] = [];
  for (const link of [NEAR, FAR]) {
    for (const order of ['ordered', 'jitter', 'shared'] as const) rows.push(...(await linkRows({ link, order })));
  }
  const batch = { bytes: 1_000, writtenAtMs: 0 };
  const [loop, bare] = await measure([
    backlogOf('loop', batch, withLoop),
    backlogOf('bare queue', batch, withBareQueue),
  ]);
  if (loop === undefined || bare === undefined) throw new Error('nothing was measured');
  return [...rows, rowOf('loop, CPU time for a verbatim batch', bare.name, loop.medianNs, bare.medianNs)];
}
