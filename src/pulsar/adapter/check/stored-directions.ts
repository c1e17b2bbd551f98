import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import { isAbsent, plainName, resultOf } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { directionOf, type NamedDirection } from '../topic/index.js';

/** The directions to a cluster that have records, without moves. Does not create the state topic of a cluster that isthmus has never used. */
export async function storedDirections({
  name,
  admin,
  state,
  stateTopic,
}: PulsarConnection): Promise<readonly NamedDirection[]> {
  const listed = await admin.persistentTopics(namespaceOf(plainName(stateTopic)));
  if (isAbsent(listed) || !resultOf(listed).includes(stateTopic)) return [];
  return (await state.storeNames()).map((store) => directionOf(store, name)).filter(({ as }) => as === undefined);
}
