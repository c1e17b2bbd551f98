/** Detects entries that a remote segment has already stored. It remembers the last stored source position of each producer. */
export { comparePositions, isSameEntry, lowestPosition } from '../entry/index.js';
export { type DedupFloor, formatFloors, hasWholeMessage, parseFloors } from './floors.js';
export { Frontier, type OriginPlace, parseOrigin } from './frontier.js';
export type { Acceptance, Offer, OfferAnswer } from './offer.js';
export * from './producer-key.js';
export { isStamp, type Stamp } from './stamp.js';
export * from './step-text.js';
export { joinSteps, rangesWithout, reaches, type Step, stepsIn } from './steps.js';
export * from './window.js';
