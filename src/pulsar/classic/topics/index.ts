/** Finds the classic topics and their directions, compares their shapes, and creates the missing ones. */

export { createMissing } from './classic-creation.js';
export { IdleTopics } from './classic-idle.js';
export { type ClassicSurvey, checkClassic, surveyClassic } from './classic-survey.js';
export {
  classicNames,
  expectedOf,
  type FoundClassic,
  findClassic,
  isIdleOn,
  type ReplicatedTopic,
  replicationOf,
} from './classic-topics.js';
export type { Context } from './context.js';
export { directionOfKeeper, keepersOf } from './keepers.js';
