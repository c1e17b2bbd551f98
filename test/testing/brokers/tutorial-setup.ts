/** The setup of the tutorial, for `load.ts`. */
export { setupInMemory as setup } from '../../../examples/tutorial/test-setup.js';
