import { NO_MARKS, nextShape, type Shape } from 'isthmus/merge-rule';

const shape: Shape = {
  cells: [
    { range: { start: 0, end: 0x7fff }, entryBucketSplits: [] },
    { range: { start: 0x8000, end: 0xffff }, entryBucketSplits: [] },
  ],
};
const cold = { segments: [0x8000], buckets: [] };

for (const coldMarks of [NO_MARKS, cold]) {
  const peers = [{ cluster: 'west', shape, coldMarks }];
  const { removed } = nextShape({ local: shape, localMarks: cold, peers, unheard: [], foldLimit: 64 });
  console.log(`${coldMarks === cold ? 'cold on both clusters' : 'cold only here'}: removes [${removed}]`);
}
