/** Brings each job of a request to the node that has its topic, in a cluster whose nodes have their own stores. */
export { type OwnerOf, type RouteByOwnerOptions, routeByOwner } from './route-by-owner.js';
