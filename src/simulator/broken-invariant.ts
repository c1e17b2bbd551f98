export { BrokenInvariant } from '../testing/internal.js';
