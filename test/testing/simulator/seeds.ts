export { seedsOf } from '../../../src/testing/internal.js';
