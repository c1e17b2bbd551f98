export { seedsOf } from '../testing/internal.js';
