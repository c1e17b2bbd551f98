/** The entry from which `loadBroker` bundles the broker of the tutorial. */
export { setupInMemory as setup } from '../../../examples/tutorial/test-setup.js';
