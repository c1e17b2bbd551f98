/**
 * `testHost` runs the production code of replicators and layout controllers on the ports of your own host. Needs `fast-check`.
 *
 * @packageDocumentation
 */
export { type HostSetup, type OpenHost, testHost } from './host/index.js';
