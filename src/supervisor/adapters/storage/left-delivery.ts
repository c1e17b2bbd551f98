/**
 * Notices a program that acknowledges only its last deliveries. Each of its consumers leaves the first delivery open, so the
 * subscription never moves, and each run gets all earlier messages again. A handler that fails on one message looks the same, so
 * this only prints a report.
 */
import { show } from '../../../modules/errors.js';
import type { LeftDelivery } from './format.js';
import type { OpenDeliveries } from './open-deliveries.js';

export class LeftDeliveryWatch {
  /** `earlier` is the delivery that the consumer before this one has left. It is undefined once it is reported. */
  constructor(
    private readonly names: { readonly topic: string; readonly subscription: string },
    private earlier: LeftDelivery | undefined,
  ) {}

  /** Call this after an acknowledgement of the delivery `number`. Returns the delivery to store with the subscription. */
  afterAcknowledgement(deliveries: OpenDeliveries, number: number): LeftDelivery | undefined {
    const { earlier } = this;
    if (earlier !== undefined && deliveries.hasOpenBefore(number, earlier)) this.report(earlier);
    // Parallel workers also acknowledge out of order, but their first delivery soon ends.
    const { first } = deliveries;
    return first && { segmentId: first.segmentId, from: first.from };
  }

  private report({ segmentId, from }: LeftDelivery): void {
    this.earlier = undefined;
    const { topic, subscription } = this.names;
    const problem =
      `a second consumer in a row acknowledges later deliveries, but not the delivery from entry ${from} of segment ${segmentId}. ` +
      'Each new consumer gets all messages from there on again';
    const advice =
      'Acknowledge each delivery, or call `acknowledge({ withEarlier: true })` if all earlier ones are processed too. ' +
      'If a handler still works on that delivery, ignore this';
    console.error(`isthmus: topic ${show(topic)}, subscription ${show(subscription)}: ${problem}. ${advice}`);
  }
}
