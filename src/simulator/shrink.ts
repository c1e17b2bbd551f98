export { leaveOutSteps } from '../testing/internal.js';
