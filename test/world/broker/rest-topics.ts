/** The routes of scalable topics and their segments. */
import { partsOf, type Scalable, segmentName } from './disk.js';
import type { Change } from './layouts.js';
import { type Call, DONE, failure, type Handler, ok, type Route, route } from './rest-route.js';
import { scalableStatistics, segmentStatistics } from './statistics.js';

/** Requests that need the topic's controller report a missing topic with the status 500. */
function ofTopic(statusIfMissing: number, handle: (call: Call, layout: Scalable) => ReturnType<Handler>): Handler {
  return (call) => {
    const layout = call.broker.disk.scalables.get(call.name);
    return layout ? handle(call, layout) : failure(statusIfMissing, `Scalable topic not found: topic://${call.name}`);
  };
}

function changing(changeOf: (ids: readonly [number, number], query: URLSearchParams) => Change): Handler {
  return ofTopic(500, ({ broker, name, more, query, answer }) => {
    const change = changeOf([Number(more[0]), Number(more[1])], query);
    const status = change.type === 'rebucket' ? 412 : 500;
    broker.controller.change(name, change, (refusal) => answer(refusal ? failure(status, refusal) : DONE));
    return undefined;
  });
}

const setPolicy = ofTopic(404, ({ body }, layout) => {
  layout.autoScalePolicy = body as object | undefined;
  return DONE;
});

export const TOPIC_ROUTES: readonly Route[] = [
  route(
    'GET scalable/TOPIC/stats',
    ofTopic(500, ({ broker, name }, layout) => ok(scalableStatistics(broker, name, layout))),
  ),
  route(
    'GET scalable/TOPIC',
    ofTopic(404, (_, { epoch, nextSegmentId, properties, autoScalePolicy, segments }) =>
      ok({ epoch, nextSegmentId, properties, autoScalePolicy, segments: Object.fromEntries(segments), deleted: false }),
    ),
  ),
  route('PUT scalable/TOPIC', ({ broker, name, query, body }) => {
    if (!broker.disk.namespaces.has(partsOf(name).namespace)) return failure(404, 'Namespace does not exist');
    if (broker.disk.scalables.has(name)) return failure(409, 'Scalable topic already exists');
    broker.controller.create(name, Number(query.get('numInitialSegments')), body as object | undefined);
    return DONE;
  }),
  route(
    'DELETE scalable/TOPIC',
    ofTopic(404, ({ broker, name, query }) => {
      broker.controller.delete(name, query.get('force') === 'true');
      return DONE;
    }),
  ),
  route(
    'POST scalable/TOPIC/split/*',
    changing(([id]) => ({ type: 'split', segmentIds: [id] })),
  ),
  route(
    'POST scalable/TOPIC/merge/*/*',
    changing((segmentIds) => ({ type: 'merge', segmentIds })),
  ),
  route(
    'POST scalable/TOPIC/rebucket/*',
    changing(([id], query) => ({ type: 'rebucket', segmentIds: [id], buckets: Number(query.get('bucketCount')) })),
  ),
  route(
    'PUT scalable/TOPIC/subscriptions/*',
    ofTopic(500, ({ broker, name, more: [subscription = ''], query }, layout) => {
      const result = broker.controller.subscribe(name, layout, subscription, query.get('type') ?? 'STREAM');
      if (result === 'blocked') return undefined;
      return result === 'done' ? DONE : failure(500, 'java.util.NoSuchElementException');
    }),
  ),
  route(
    'DELETE scalable/TOPIC/subscriptions/*',
    ofTopic(500, ({ broker, name, more: [subscription = ''] }) => {
      broker.controller.unsubscribe(name, subscription);
      return DONE;
    }),
  ),
  // The model knows only the time 0, which is before each entry.
  route(
    'POST scalable/TOPIC/subscriptions/*/seek',
    ofTopic(500, ({ broker, name, more: [subscription = ''], query }, layout) => {
      if (query.get('timestamp') !== '0') return failure(501, 'the model seeks only to the start');
      for (const segment of layout.segments.values())
        broker.topic(segmentName(name, segment))?.subscriptions.get(subscription)?.seek(-1);
      return DONE;
    }),
  ),
  route(
    'POST scalable/TOPIC/subscriptions/*/skip-all',
    ofTopic(500, ({ broker, name, more: [subscription = ''] }) => {
      for (const { subscriptions } of broker.controller.segmentsOf(name)) subscriptions.get(subscription)?.clear();
      return DONE;
    }),
  ),
  route(
    'GET scalable/TOPIC/autoScalePolicy',
    ofTopic(404, (_, layout) => ok(layout.autoScalePolicy)),
  ),
  route('POST scalable/TOPIC/autoScalePolicy', setPolicy),
  route('DELETE scalable/TOPIC/autoScalePolicy', setPolicy),
  route(
    'GET scalable/TOPIC/segments/*/stats',
    ofTopic(404, ({ broker, name, more: [id] }, layout) => {
      const segment = layout.segments.get(Number(id));
      if (segment === undefined) return failure(404, `Segment ${id} not found in scalable topic topic://${name}`);
      const topic = broker.topic(segmentName(name, segment));
      return topic
        ? ok(segmentStatistics(topic))
        : failure(404, `Segment topic not found: ${segmentName(name, segment)}`);
    }),
  ),
  route('POST segments/TOPIC/*/terminate', ({ broker, name, more: [segment] }) => {
    const topic = broker.topic(`segment://${name}/${segment}`);
    topic?.terminate();
    return topic ? DONE : failure(404, 'Segment topic not found');
  }),
  route('DELETE segments/TOPIC/*', ({ broker, name, more: [segment] }) => {
    broker.deleteTopic(`segment://${name}/${segment}`);
    return DONE;
  }),
];
