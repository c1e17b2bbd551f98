export { leaveOutSteps } from '../../../src/testing/internal.js';
