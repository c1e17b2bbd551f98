/** Sets a subscription back to the first entry that a topic stores. */

import { allEnded } from '../../../platform/index.js';
import { isClassic, type PulsarAdmin } from '../admin/index.js';
import { required } from './requests.js';

/** Closes the consumers of the subscription, which must exist on each segment. `topic` is scalable or classic. */
export async function rewindSubscription(admin: PulsarAdmin, topic: string, name: string): Promise<void> {
  const what = `rewinding subscription ${name}`;
  // Unlike a deletion, this also reaches the legacy segments of a migrated topic.
  if (!isClassic(topic)) return required(await admin.rewindSubscription(topic, name), what);
  const { active } = required(await admin.layout(topic), `the partitions of ${topic}`);
  await allEnded(
    active.map(async ({ legacyTopicName = topic }) =>
      required(await admin.classic.rewind(legacyTopicName, name), what),
    ),
  );
}
