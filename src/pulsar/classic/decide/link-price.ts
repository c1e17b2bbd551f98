/** Estimates the bytes that syncing and the audit add to the links between the clusters of classic topics. */

/** A topic on one cluster. */
export interface TopicTraffic {
  readonly partitions: number;
  /** By destination of its replicators: the bytes that they send in a second. */
  readonly sent: ReadonlyMap<string, number>;
  /** The average size of an entry. */
  readonly entryBytes: number;
}

export interface PricedTopic {
  readonly isSynced: boolean;
  readonly audit: boolean | 'positions';
  /** By cluster. */
  readonly traffic: ReadonlyMap<string, TopicTraffic>;
}

/** In bytes for each day. */
export interface LinkPrice {
  /** The cluster beside which isthmus is assumed to run. */
  readonly beside: string;
  readonly replicationBytes: number;
  readonly syncingBytes: number;
  readonly auditBytes: number;
}

/** In bytes a second, for one partition on one distant cluster. The rounds of a busy topic come four times as often. */
const SYNCING = { thin: 100, busy: 400, busyAbove: 7_000 };
/** For one partition at one end of one direction, in each interval. An answer with statistics has about 1 KB. */
const AUDIT = { idleBytes: 2_000, comparisonBytes: 9_000, sampledEntries: 4, receivingIntervals: 3 };
/** The protocol adds this to each entry that is read. */
const FRAME_BYTES = 60;
const SECONDS_PER_DAY = 86_400;

const sum = (values: Iterable<number>) => [...values].reduce((total, value) => total + value, 0);
const producedOn = (traffic: TopicTraffic | undefined) => Math.max(0, ...(traffic?.sent.values() ?? []));

/** Without `nearCluster`, isthmus runs beside the cluster that produces least. Undefined if no topic is replicated. */
export function linkPrice(
  all: readonly PricedTopic[],
  {
    auditIntervalSeconds,
    nearCluster,
  }: { readonly auditIntervalSeconds: number; readonly nearCluster?: string | undefined },
): LinkPrice | undefined {
  const topics = all.filter((topic) => directionsOf(topic).length > 0);
  const total = (of: (topic: PricedTopic) => number) => Math.round(SECONDS_PER_DAY * sum(topics.map(of)));
  const produced = (cluster: string) => sum(topics.map(({ traffic }) => producedOn(traffic.get(cluster))));
  const standbys = new Set(topics.flatMap(directionsOf).map(({ to }) => to));
  const [least] = [...standbys].sort((a, b) => produced(a) - produced(b));
  if (least === undefined) return undefined;
  const beside = nearCluster ?? least;
  return {
    beside,
    replicationBytes: total((topic) => sum(directionsOf(topic).map(({ bytes }) => bytes))),
    syncingBytes: total((topic) => (topic.isSynced ? syncingRate(topic, beside) : 0)),
    auditBytes: total((topic) => (topic.audit ? auditRate(topic, beside, auditIntervalSeconds) : 0)),
  };
}

function directionsOf({ traffic }: PricedTopic) {
  return [...traffic].flatMap(([from, { sent }]) =>
    [...sent].flatMap(([to, bytes]) => (traffic.has(to) ? { from, to, bytes } : [])),
  );
}

/** `stored` is what a reader of all new entries gets in a second. It can spare only the cluster that is the only one to produce. */
function loadOf({ traffic }: PricedTopic) {
  const producing = [...traffic].filter(([, one]) => producedOn(one) > 0);
  const stored = sum(
    producing.map(([, one]) => producedOn(one) * (1 + FRAME_BYTES / (one.entryBytes || Number.POSITIVE_INFINITY))),
  );
  return { stored, onlyProducer: producing.length === 1 ? producing[0]?.[0] : undefined };
}

function syncingRate(topic: PricedTopic, beside: string): number {
  const { stored, onlyProducer } = loadOf(topic);
  const polls = stored > SYNCING.busyAbove ? SYNCING.busy : SYNCING.thin;
  const distant = [...topic.traffic].filter(([cluster]) => cluster !== beside);
  return sum(distant.map(([cluster, { partitions }]) => partitions * polls + (cluster === onlyProducer ? 0 : stored)));
}

function auditRate(topic: PricedTopic, beside: string, intervalSeconds: number): number {
  const { stored, onlyProducer } = loadOf(topic);
  const rateAt = (cluster: string, from: string) => {
    const { partitions = 0, entryBytes = 0 } = cluster === beside ? {} : (topic.traffic.get(cluster) ?? {});
    if (partitions === 0 || stored === 0) return (partitions * AUDIT.idleBytes) / intervalSeconds;
    const seconds = intervalSeconds * ((onlyProducer ?? from) === from ? 1 : AUDIT.receivingIntervals);
    const questions = (partitions * (AUDIT.comparisonBytes + AUDIT.sampledEntries * entryBytes)) / seconds;
    if (cluster === onlyProducer) return questions + (cluster === from && topic.audit === true ? stored : 0);
    // Copies that stand in for their originals are read twice.
    return questions + stored * (from === onlyProducer && topic.audit === 'positions' ? 2 : 1);
  };
  return sum(directionsOf(topic).map(({ from, to }) => rateAt(from, from) + rateAt(to, from)));
}
