/** Checks the stores of three clusters after a run. It has its own hash, and uses no code of isthmus or of the tutorial. */
import murmurhash from 'murmurhash';
import type { Archive, StoredBatch, StoredSegment } from './stores.js';

export interface Run {
  readonly archives: readonly Archive[];
  /** The values of the messages that a broker has confirmed. A value is `ORIGIN:NUMBER`, and the numbers of an origin rise. */
  readonly confirmed: readonly string[];
  /** The messages from this number on were produced after the layouts had settled. */
  readonly firstCalmNumber: number;
  /** The status of all clusters, for each time that the run has waited for them in vain. */
  readonly stalls: readonly string[];
}

export type Rule = 'lost' | 'duplicate' | 'order' | 'bucket' | 'layouts' | 'verbatim' | 'pruning';

export interface Fault {
  readonly rule: Rule;
  readonly text: string;
}

const messagesOf = ({ payload }: StoredBatch): { key: string; value: string }[] => JSON.parse(payload);
const numberOf = (value: string): number => Number(value.split(':')[1]);
const activeOf = ({ layout }: Archive): StoredSegment[] => layout.filter(({ state }) => state === 'ACTIVE');

/** A child has a higher id than its parents, so this is the order in which a consumer reads. */
function batchesOf({ segments }: Archive): { segment: StoredSegment; batch: StoredBatch }[] {
  const inOrder = [...segments.values()].sort((a, b) => a.segment.segmentId - b.segment.segmentId);
  return inOrder.flatMap(({ segment, batches }) => batches.map((batch) => ({ segment, batch })));
}

export function faultsOf(run: Run): Fault[] {
  const checks = [counts, order, buckets, layouts, verbatim, pruning];
  return run.archives.flatMap((archive) =>
    checks.flatMap((check) =>
      Array.from(check(archive, run), ([rule, text]) => ({ rule, text: `${archive.cluster}: ${text}` })),
    ),
  );
}

type Findings = Iterable<[Rule, string]>;

/** A message whose producer got no response must be on all clusters, or on none. */
function* counts(archive: Archive, { archives, confirmed }: Run): Findings {
  const valuesOf = (one: Archive) => batchesOf(one).flatMap(({ batch }) => messagesOf(batch).map(({ value }) => value));
  const seen = new Set<string>();
  for (const value of valuesOf(archive)) {
    if (seen.has(value)) yield ['duplicate', value];
    seen.add(value);
  }
  for (const value of new Set([...confirmed, ...archives.flatMap(valuesOf)]))
    if (!seen.has(value)) yield ['lost', value];
}

function* order(archive: Archive): Findings {
  const lastNumbers = new Map<string, number>();
  for (const { batch } of batchesOf(archive)) {
    for (const { key, value } of messagesOf(batch)) {
      const stream = `${key} from ${batch.origin}`;
      const last = lastNumbers.get(stream) ?? -1;
      if (numberOf(value) < last) yield ['order', `${value} of ${stream} comes after number ${last}`];
      lastNumbers.set(stream, numberOf(value));
    }
  }
}

function* buckets(archive: Archive): Findings {
  for (const { segment, batch } of batchesOf(archive)) {
    const { segmentId, hashRange, entryBucketSplits } = segment;
    const hashes = messagesOf(batch).map(({ key }) => murmurhash.v3(key, 0));
    if (hashes.some((hash) => hash >>> 16 < hashRange.start || hash >>> 16 > hashRange.end)) {
      yield ['bucket', `segment ${segmentId} has a key outside its range: ${batch.payload}`];
    }
    const indexes = hashes.map((hash) => entryBucketSplits.filter((split) => split <= (hash & 0xffff)).length);
    if (new Set(indexes).size > 1) yield ['bucket', `a batch of segment ${segmentId} spans buckets: ${batch.payload}`];
  }
}

function* layouts(archive: Archive, { archives }: Run): Findings {
  const textOf = (one: Archive) =>
    activeOf(one)
      .map(({ hashRange, entryBucketSplits }) => `${hashRange.start}-${hashRange.end}[${entryBucketSplits}]`)
      .sort()
      .join(' ');
  for (const other of archives) {
    if (textOf(other) !== textOf(archive))
      yield ['layouts', `${textOf(archive)}, and on ${other.cluster} ${textOf(other)}`];
  }
}

/** A part can have all messages of its batch. Then only its position in the window, `LEDGER:ENTRY:PART`, shows it. */
function* verbatim(archive: Archive, { archives, firstCalmNumber }: Run): Findings {
  const isCalm = (batch: StoredBatch) => messagesOf(batch).some(({ value }) => numberOf(value) >= firstCalmNumber);
  const payloads = new Set(batchesOf(archive).map(({ batch }) => batch.payload));
  for (const source of archives.filter((other) => other !== archive)) {
    const calm = batchesOf(source).filter(({ batch }) => batch.origin === source.cluster && isCalm(batch));
    if (calm.length === 0) yield ['verbatim', `${source.cluster} has produced nothing at the end`];
    for (const { segment, batch } of calm) {
      const life = batch.life ? `~${batch.life}` : '';
      const producer = `pulsar.repl.${source.cluster}.${segment.segmentId}@${segment.createdAtMs}${life}`;
      const twin = activeOf(archive).find(({ hashRange }) => hashRange.start === segment.hashRange.start);
      const window = archive.rows.get(`segment/${twin?.segmentId}/window/${producer}`) ?? '{"producers":{}}';
      const isWhole = payloads.has(batch.payload) && /^\d+:\d+$/.test(JSON.parse(window).producers[producer]);
      if (!isWhole) yield ['verbatim', `no verbatim copy of ${batch.payload}; the window is ${window}`];
    }
  }
}

function* pruning(archive: Archive): Findings {
  const activeIds = activeOf(archive).map(({ segmentId }) => `${segmentId}`);
  for (const key of archive.rows.keys()) {
    const [table, segmentId = ''] = key.split('/');
    if (table === 'segment' && !activeIds.includes(segmentId)) yield ['pruning', `the row ${key} is left`];
  }
}

/** The kinds of layout changes that a cluster has made. */
export function changesOf({ segments }: Archive): string[] {
  const kinds = new Set<string>();
  const all = [...segments.values()].map(({ segment }) => segment).sort((a, b) => a.segmentId - b.segmentId);
  for (const [i, { hashRange, entryBucketSplits }] of all.entries()) {
    const before = all
      .slice(0, i)
      .findLast((one) => one.hashRange.start <= hashRange.start && hashRange.start <= one.hashRange.end);
    if (before === undefined) continue;
    const growth = hashRange.end - hashRange.start - (before.hashRange.end - before.hashRange.start);
    if (growth !== 0) kinds.add(growth < 0 ? 'split' : 'merge');
    const added = entryBucketSplits.length - before.entryBucketSplits.length;
    if (added !== 0) kinds.add(added > 0 ? 'more buckets' : 'fewer buckets');
  }
  return [...kinds].sort();
}
