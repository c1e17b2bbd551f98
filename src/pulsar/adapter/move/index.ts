/** Moves a classic or a scalable topic into another one: the checks before it begins, its fence, and the ports of its cut-over. */

export { checkMoves } from './check.js';
export { type MoveEnds, movePorts } from './cutover.js';
export { groupMember, movedRetryTopics } from './group-member.js';
export { type StandbyGap, standbyComparison } from './inventory/index.js';
export { openMove } from './open.js';
export { MoveRecords } from './record.js';
export { unfinishedRedirection } from './redirection.js';
export { setProducing } from './rights.js';
export { quotaFaults } from './source-faults.js';
export { describeTopic, findTopic, listTopics } from './topics.js';
