/** What the pure loops share: their time, their calls of the host, and their end. */
export { Changes } from './changes.js';
export {
  type CallFacts,
  type Outcome,
  OVERDUE_MS,
  type TaskHost,
  Tasks,
  TICK_MS,
  type Time,
  type Wait,
} from './tasks.js';
