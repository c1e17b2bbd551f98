/** Adds the inventory to the ports of a cut-over. */
import type { CutoverPorts } from '../../../../supervisor/ports/index.js';
import type { Begun } from '../record.js';
import type { MoveInventory } from './move-inventory.js';

export function withInventory(
  ports: Omit<CutoverPorts, 'createSubscription'>,
  inventory: MoveInventory,
  begun: Begun,
): CutoverPorts {
  return {
    ...ports,
    leftBehind: (options) => inventory.leftBehind(begun, options),
    objection: () => inventory.objection(),
    createSubscription: (name) => inventory.createSubscriptions(begun, [name]),
    async enter(record) {
      await ports.enter(record);
      if (record === undefined) await inventory.takeBackLast(begun);
      else if (record.stage !== 'fencing') await inventory.carryLast(begun);
    },
  };
}
