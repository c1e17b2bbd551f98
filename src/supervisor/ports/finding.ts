export type { Finding, PlacedFinding } from '../core/health/index.js';
