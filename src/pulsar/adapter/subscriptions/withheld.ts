/**
 * Finds out whether a broker has withheld entries of a backlog for an open transaction, which a segment does not report. They are
 * in the size of the backlog, but so are new entries. A reader that takes nothing counts those in the same statistics.
 */
import type { SourcePosition } from '../../../modules/entry/index.js';
import { checkInteger } from '../../../modules/errors.js';
import { isClassic, objectOf, persistentPath } from '../admin/index.js';
import { reasonOf } from '../protocol/index.js';
import { newReaderName } from '../reading/index.js';
import { required } from '../topic/index.js';
import type { PulsarSubscriptionOptions } from './observe.js';

/** A broker counts one subscription after another, so an entry can come between two counts. Equal answers in a row decide. */
const ANSWERS = { equal: 3, most: 20 };

export interface Delivery {
  readonly segmentId: number;
  readonly topic: string;
  /** The number of delivered entries, and the last of them. No later entry may be acknowledged. */
  readonly count: number;
  readonly last: SourcePosition;
}

/** The subscription must be locked. */
export async function hasWithheld(
  options: PulsarSubscriptionOptions,
  { segmentId, topic, count, last }: Delivery,
): Promise<boolean> {
  const { client, admin, subscription } = options;
  const name = newReaderName(subscription);
  const events = { onEntry: () => undefined, onClosed: () => undefined };
  const reader = await client.subscribe({ topic, subscription: name, durable: false, from: last }, events);
  if (reader.type !== 'subscribed') throw new Error(`the entries of ${topic} cannot be counted: ${reasonOf(reader)}`);
  const withheldIn = (statistics: unknown) => {
    const backlogOf = (one: string) =>
      checkInteger('msgBacklog', objectOf(objectOf(objectOf(statistics).subscriptions)[one]).msgBacklog);
    // The backlog of the reader begins with the last delivered entry.
    return backlogOf(subscription) - (backlogOf(name) - 1) - count;
  };
  const ask = () =>
    isClassic(topic)
      ? admin.read(`${persistentPath(topic)}/stats`, withheldIn)
      : admin.readTopic(options.topic, `/segments/${segmentId}/stats`, withheldIn);
  try {
    const answers: number[] = [];
    while (answers.length < ANSWERS.most) {
      const answer = required(await ask(), `the backlogs of ${topic}`);
      if (answers.push(answer) >= ANSWERS.equal && answers.slice(-ANSWERS.equal).every((one) => one === answer))
        return answer > 0;
    }
    return answers.some((one) => one > 0);
  } finally {
    await reader.consumer.close();
  }
}
