import { admitOffer, createForwarder, hashKey, inheritWindows, type SourceWindow } from 'isthmus/forwarding';

const hashOf = (name: string) => hashKey(name) >>> 16;
const shardOf = (segmentId: number, start: number, end: number, parents: SourceWindow[] = []) => {
  const windows = new Map(inheritWindows(parents, { start, end }).map((window) => [window.source, window]));
  return { segmentId, range: { start, end }, windows };
};
let shards = [shardOf(0, 0, 0x7fff), shardOf(1, 0x8000, 0xffff)];

const forward = createForwarder<string>({
  hashOf,
  layout: async () => shards,
  async store(offer) {
    const shard = shards.find(({ segmentId }) => segmentId === offer.segmentId);
    if (shard === undefined) return 'sealed';
    if (shard.segmentId === 1) throw new Error('no connection');
    const { records, window, answer } = admitOffer(offer, shard.windows.get(offer.source), {
      hashOf,
      nowMs: Date.now(),
    });
    if (records !== undefined) console.log(`shard ${shard.segmentId} stores ${records.join(', ')}`);
    shard.windows.set(offer.source, window);
    return answer;
  },
});

const batch = { source: 'till-7', position: 0, records: ['anna', 'ben', 'carla', 'dan'] };
console.log((await forward(batch)).type);

// The two shards are merged and deleted. Then the client repeats its batch.
const windowsOfParents = shards.flatMap(({ windows }) => [...windows.values()]);
shards = [shardOf(2, 0, 0xffff, windowsOfParents)];
console.log((await forward(batch)).type);
