/** Moves a classic or a scalable topic into another one: the checks before it begins, its fence, and the ports of its cut-over. */
export { movePorts } from './cutover.js';
export { openMove } from './open.js';
export { describeTopic, listTopics } from './topics.js';
