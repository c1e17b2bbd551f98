/** Divides the topics among the live nodes. If a node comes or goes, only its own topics move. */
import { hashKey } from '../index.js';

export interface Node {
  readonly id: string;
  readonly name: string;
}

/** All nodes must give `nodes` in the same order. */
export function ownerAmong(nodes: readonly Node[], topic: string): Node | undefined {
  let owner: Node | undefined;
  let highest = Number.NEGATIVE_INFINITY;
  for (const node of nodes) {
    const weight = hashKey(`${node.id}/${topic}`);
    if (weight <= highest) continue;
    owner = node;
    highest = weight;
  }
  return owner;
}
