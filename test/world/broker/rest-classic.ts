/** The routes of classic topics. */
import { partitionNames, partsOf } from './disk.js';
import { showPosition } from './position.js';
import { isReplicator } from './replicator.js';
import { type Call, DONE, failure, type Handler, ofNamespace, ok, type Route, route } from './rest-route.js';
import { formEncoded, internalStatistics, topicStatistics } from './statistics.js';
import type { Topic } from './topic.js';

const missing = (name: string, status = 404) => failure(status, `Topic persistent://${name} not found`);

export function ofClassic(handle: (call: Call, topic: Topic) => ReturnType<Handler>): Handler {
  return ofNamespace((call) => {
    if (call.broker.unreadable.has(`persistent://${call.name}`)) return failure(503, 'Connection refused');
    const topic = call.broker.topic(`persistent://${call.name}`);
    return topic ? handle(call, topic) : missing(call.name);
  });
}

/** Acts on a topic, or on each of its partitions. */
function ofPartitions(act: (topic: Topic) => void, answer = DONE): Handler {
  return ofNamespace(({ broker, name }) => {
    const names = partitionNames(broker.disk, name);
    for (const one of names) act(broker.createTopic(one));
    return names.length > 0 ? answer : missing(name);
  });
}

/** A partition that cannot be read is left out, without a sign. */
function byPartition(describe: (topic: Topic, query: URLSearchParams) => object): Handler {
  return ofNamespace(({ broker, name, query }) => {
    const partitions = broker.disk.partitions.get(name);
    if (partitions === undefined) return failure(404, 'Partitioned Topic not found');
    const topics = partitionNames(broker.disk, name)
      .filter((one) => !broker.unreadable.has(one))
      .flatMap((one) => broker.topic(one) ?? []);
    const all = topics.map((topic) => [topic.name, describe(topic, query)]);
    return ok({ metadata: { partitions }, partitions: Object.fromEntries(all) });
  });
}

function creating(partitionsOf: (body: unknown) => number): Handler {
  return ofNamespace(({ broker, name, body }) => {
    if (partitionNames(broker.disk, name).length > 0) return failure(409, 'This topic already exists');
    broker.createClassic(name, partitionsOf(body));
    return DONE;
  });
}

export const CLASSIC_ROUTES: readonly Route[] = [
  route(
    'GET persistent/NAMESPACE',
    ofNamespace(({ broker, name }) =>
      ok([...broker.disk.topics.keys()].filter((one) => one.startsWith(`persistent://${name}/`))),
    ),
  ),
  route(
    'GET persistent/NAMESPACE/partitioned',
    ofNamespace(({ broker, name }) =>
      ok(
        [...broker.disk.partitions.keys()].flatMap((one) =>
          partsOf(one).namespace === name ? `persistent://${one}` : [],
        ),
      ),
    ),
  ),
  route(
    'GET non-persistent/NAMESPACE/partitioned',
    ofNamespace(() => ok([])),
  ),
  route(
    'PUT persistent/TOPIC',
    creating(() => 0),
  ),
  route('PUT persistent/TOPIC/partitions', creating(Number)),
  route(
    'GET persistent/TOPIC/partitions',
    ofNamespace(({ broker: { disk }, name }) =>
      partitionNames(disk, name).length > 0
        ? ok({ partitions: disk.partitions.get(name) ?? 0, deleted: false })
        : missing(name),
    ),
  ),
  route('GET persistent/TOPIC/partitioned-stats', byPartition(topicStatistics)),
  route('GET persistent/TOPIC/partitioned-internalStats', byPartition(internalStatistics)),
  route(
    'GET persistent/TOPIC/subscriptions',
    ofNamespace(({ broker, name }) => {
      const names = partitionNames(broker.disk, name);
      const all = new Set(names.flatMap((one) => [...broker.createTopic(one).subscriptions.keys()]));
      return names.length > 0 ? ok([...all].filter((one) => !isReplicator(one))) : missing(name);
    }),
  ),
  route(
    'GET persistent/TOPIC/stats',
    ofClassic(({ query }, topic) => ok(topicStatistics(topic, query))),
  ),
  route(
    'GET persistent/TOPIC/internalStats',
    ofClassic((_, topic) => ok(internalStatistics(topic))),
  ),
  route(
    'GET persistent/TOPIC/internal-info',
    // This request loads no topic.
    ofNamespace(({ broker, name }) => {
      const stored = broker.disk.topics.get(`persistent://${name}`);
      if (stored === undefined) return missing(name, 500);
      const { createdAtMs, terminatedAt, ledgers, cursors } = stored;
      return ok({
        creationDate: new Date(createdAtMs).toISOString(),
        // The open ledger has the time of the request.
        ledgers: ledgers.map(({ id, closedAtMs = broker.loop.nowMs }) => ({ ledgerId: id, timestamp: closedAtMs })),
        terminatedPosition: terminatedAt === undefined ? undefined : showPosition(terminatedAt),
        cursors: Object.fromEntries(
          Array.from(cursors, ([cursor, one]) => [
            formEncoded(cursor),
            { creationDate: new Date(one.createdAtMs ?? createdAtMs).toISOString() },
          ]),
        ),
      });
    }),
  ),
  route(
    'POST persistent/TOPIC/createMissedPartitions',
    ofPartitions(() => undefined),
  ),
  route(
    'PUT persistent/TOPIC/unload',
    ofPartitions((topic) => topic.broker.unload(topic.name)),
  ),
  route(
    'POST persistent/TOPIC/terminate(?:/partitions)?',
    ofPartitions((topic) => topic.terminate(), ok({})),
  ),
  route(
    'PUT persistent/TOPIC/compaction',
    ofPartitions((topic) => topic.compact()),
  ),
  route(
    'GET persistent/TOPIC/compaction',
    ofClassic((_, { stored }) => ok({ status: stored.compacted ? 'SUCCESS' : 'NOT_RUN' })),
  ),
];
