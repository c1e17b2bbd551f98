/** Reads, watches and changes the layout of a topic on a Pulsar cluster. */

export { ClassicLayouts } from './classic.js';
export { allowAutomaticMerges, NO_MERGES, type PulsarHostOptions, pulsarHost, stopAutomaticMerges } from './host.js';
export { PulsarLayouts, type PulsarLayoutsOptions } from './layouts.js';
export { PulsarScaling, withOwnScaling } from './scaling.js';
export { scalingStatistics } from './scaling-report.js';
