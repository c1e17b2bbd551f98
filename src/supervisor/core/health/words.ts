/** Describes places and waits for operators. */
import type { SegmentWait } from '../replication/index.js';
import type { ProblemPlace } from './types.js';

/** A short name of a place, such as `shop/eu/orders east -> west, segment 3`. Empty for the whole process. */
export function problemPlaceText(place: ProblemPlace): string {
  const { cluster, namespace, topic, from, to, segmentId, subscription, process } = place;
  const kind = from === undefined ? 'topic ' : '';
  const subject = topic === undefined ? namespace && `namespace ${namespace}` : `${kind}${topic}`;
  const main = [subject, subject && cluster && 'on', cluster && `cluster ${cluster}`, from && `${from} -> ${to}`];
  return [
    main.filter(Boolean).join(' '),
    segmentId !== undefined && `segment ${segmentId}`,
    subscription && `subscription ${subscription}`,
    process && `process ${process}`,
  ]
    .filter(Boolean)
    .join(', ');
}

/** Completes the sentence "the segment waits for". */
export function waitText(wait: SegmentWait): string {
  switch (wait.for) {
    case 'claim':
      return 'the claim: another process may have the segment';
    case 'parents':
      return 'its parents to drain';
    case 'layout':
      return "the remote's layout";
    case 'entries':
      return 'new entries';
    case 'results':
      return 'results from the remote';
    case 'remoteSegment':
      return `remote segment ${wait.segmentId}: ${wait.reason}`;
    case 'budget':
      return 'the slow-path budget';
    case 'rateLimit':
      return 'the rate limit';
    case 'schema':
      return `a schema: ${wait.reason}`;
    case 'cursor':
      return 'the cursor to be written';
    case 'source':
      return `the source: ${wait.reason}`;
    case 'operator':
      return wait.reason === 'paused' ? 'an operator: paused' : `an operator: ${wait.reason}: ${wait.message}`;
    case 'nothing':
      return 'nothing';
  }
}
