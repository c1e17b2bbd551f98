/** Explains why a topic has not been created yet. */
import { CLASSIC_REMEDY, placeText } from '../../core/health/index.js';
import { CREATION_REASONS, CREATION_RIGHTS, type CreationDecision } from '../../core/topic-creation/index.js';
import type { Obstacle } from './types.js';

interface CheckedDirection {
  readonly from: string;
  readonly to: string;
  readonly decision?: CreationDecision;
  /** The result of the last attempt to create the topic. */
  readonly answer?: string;
  readonly missingAttributes?: string;
}

/** Explains on which clusters a topic is missing or incomplete, and what has to be done. */
export function explainCreation(topic: string, directions: readonly CheckedDirection[]): readonly Obstacle[] {
  const [step, severity] = ['createTopic', 'fault'] as const;
  if (directions.length > 0 && directions.every(({ decision }) => decision?.reason === 'localMissing')) {
    const what = 'it does not exist on any source cluster';
    return [
      {
        step,
        place: { topic },
        severity,
        where: `topic ${topic}`,
        what,
        remedy: `create it on one cluster; ${CLASSIC_REMEDY}`,
      },
    ];
  }
  return directions.flatMap(({ from, to, decision, answer }): Obstacle | [] => {
    // Do not report a topic that is missing on the source cluster: it is reported where that cluster is the destination.
    if (decision === undefined || decision.type === 'replicate' || decision.reason === 'localMissing') return [];
    const { type, reason, message } = decision;
    const place = { topic, cluster: reason.startsWith('local') ? from : to };
    const where = placeText(place);
    const shapes = message.replace(/^local:(.*); remote:/, (_, shape: string) => `${from} has${shape}; ${to} has`);
    const what = `${reason}: ${shapes}${answer === undefined ? '' : `; the last attempt to create it: ${answer}`}`;
    if (type === 'create' && answer === undefined) {
      return { step, place, severity: 'advice', where, what, remedy: 'the program creates it' };
    }
    const isRefused = decision.type === 'hold' && decision.failure === 'unauthorized';
    return { step, place, severity, where, what, remedy: isRefused ? CREATION_RIGHTS : CREATION_REASONS[reason] };
  });
}

/** Names the clusters on which a created topic still lacks subscriptions, properties or policies of its source. */
export function explainAttributes(topic: string, directions: readonly CheckedDirection[]): readonly Obstacle[] {
  return directions.flatMap(({ to, missingAttributes }): Obstacle | [] => {
    if (missingAttributes === undefined) return [];
    const place = { topic, cluster: to };
    const what = `it still lacks attributes of the source: ${missingAttributes}`;
    const remedy = 'isthmus keeps trying; if the cluster refuses them, grant the permission or set them yourself';
    return { step: 'createTopic', place, severity: 'fault', where: placeText(place), what, remedy };
  });
}
