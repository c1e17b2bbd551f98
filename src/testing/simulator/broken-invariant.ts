export { BrokenInvariant } from '../internal.js';
