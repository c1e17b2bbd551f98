/** Answers a `describe`, and creates a missing topic if both clusters allow that. */

import { checkObject } from '../../../modules/errors.js';
import { hasShape } from '../../../modules/layout/index.js';
import type { DedupSnapshot } from '../../send-queue/index.js';
import { describeLayout } from '../../send-queue/internal.js';
import { createInGeneration } from '../generations/index.js';
import type { ReceiverOptions } from '../options.js';
import { inTransaction, layoutOf, readFacts, readRecord, windowKey } from '../records.js';
import type { ClusterStore, TopicFacts, TopicReads, TopicWrites } from '../store.js';
import {
  type CountWork,
  type Described,
  type DescribeJob,
  layoutFor,
  type Refusal,
  segmentCountOf,
} from '../wire/index.js';
import { refusalOf } from './generations.js';
import { canBeMerged, claimName } from './merged-names.js';
import { windowFromTrace } from './old-lives.js';

export interface Description {
  readonly answer: Described | Refusal;
  readonly isCreated?: boolean;
}

interface Existing {
  readonly answer: Described;
  readonly lacksWindow: boolean;
  /** The windows of old lives that the answer shows, and that must be stored again. */
  readonly revived: ReadonlyMap<string, DedupSnapshot>;
}

/** The usual answer needs no transaction, so that checks take no locks. */
export async function describeTopic<Data>(
  store: ClusterStore<Data>,
  job: DescribeJob,
  options: ReceiverOptions,
  countWork: CountWork,
): Promise<Description> {
  checkObject('the request of the job', job.request);
  const underLock = () =>
    inTransaction(store, job.topic, (locked) => describeOrCreate(locked, job, options, countWork));
  if (canBeMerged(job.topic) || job.create?.isLikely === true) return underLock();
  const topic = store.topic(job.topic);
  const facts = await readFacts(topic);
  const refusal = refusalOf(facts, job.generation);
  if (refusal === undefined) {
    const { answer, lacksWindow, revived } = await describeExisting(topic, facts, job, options, countWork);
    if (revived.size > 0) return underLock();
    // A deletion or a pruning between the reads removes windows, which would look like a restore.
    if (!lacksWindow || isUnchanged(facts, await readFacts(topic))) return { answer };
  } else if (refusal.type !== 'missing' || job.create === undefined) {
    return { answer: refusal };
  }
  return underLock();
}

function isUnchanged(before: TopicFacts, after: TopicFacts): boolean {
  return after.exists && after.generation === before.generation && after.layout?.epoch === before.layout?.epoch;
}

async function describeOrCreate<Data>(
  topic: TopicWrites<Data>,
  job: DescribeJob,
  options: ReceiverOptions,
  countWork: CountWork,
): Promise<Description> {
  let facts = await readFacts(topic);
  const refusal = refusalOf(facts, job.generation);
  if (refusal !== undefined) {
    if (refusal.type !== 'missing' || job.create === undefined || topic.createTopic === undefined) {
      return { answer: refusal };
    }
    countWork(segmentCountOf(job.create));
    facts = await createInGeneration(topic, job.generation, layoutFor(job.create, options.now()));
  }
  if (canBeMerged(job.topic)) await claimName(topic, { name: job.topic, generation: job.generation });
  // A new topic has no windows.
  const records = refusal === undefined ? topic : { get: async () => undefined };
  const { answer, revived } = await describeExisting(records, facts, job, options, countWork);
  for (const [key, window] of revived) await topic.put(key, JSON.stringify(window));
  return { answer, isCreated: refusal !== undefined };
}

async function describeExisting<Data>(
  topic: Pick<TopicReads<Data>, 'get'>,
  facts: TopicFacts,
  job: DescribeJob,
  { cluster }: ReceiverOptions,
  countWork: CountWork,
): Promise<Existing> {
  let lacksWindow = false;
  let confirmed: ReadonlySet<string> | undefined;
  const revived = new Map<string, DedupSnapshot>();
  async function readWindow(segmentId: number, producer: string): Promise<DedupSnapshot | undefined> {
    const key = windowKey(segmentId, producer);
    const stored = (await readRecord(topic, key)) as DedupSnapshot | undefined;
    if (stored !== undefined) return stored;
    lacksWindow = true;
    // The sources have been checked by now.
    confirmed ??= new Set(job.request.sources.flatMap((source) => (source.wasConfirmed ? source.producer : [])));
    const window = confirmed.has(producer) ? await windowFromTrace(topic, segmentId, producer) : undefined;
    if (window !== undefined) revived.set(key, window);
    return window;
  }
  const layout = layoutOf(facts);
  const request = { cluster, sources: job.request.sources };
  const segments = await describeLayout(request, cluster, layout, readWindow, job.isBrief === true, countWork);
  const canConverge = facts.layout !== undefined && hasShape(facts.layout);
  const isBrief = segments.length < layout.active.length;
  return { answer: { type: 'described', segments, canConverge, ...(isBrief && { isBrief }) }, lacksWindow, revived };
}
