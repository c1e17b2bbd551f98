/** The setup of this broker, for `load.ts`. */
export { setupInMemory as setup } from './test-setup.js';
