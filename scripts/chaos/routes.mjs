/**
 * The routing table of an isthmus process in a fault run, loaded with `node --import`. It leads connections to distant clusters
 * through their relays, also those to addresses that brokers name in look-ups and redirects. CHAOS_ROUTES maps ports to ports.
 */
import { Socket } from 'node:net';

const routes = JSON.parse(process.env.CHAOS_ROUTES);
const { connect } = Socket.prototype;

Socket.prototype.connect = function (...args) {
  // `net.connect` passes its arguments as one array.
  const list = Array.isArray(args[0]) ? args[0] : args;
  if (typeof list[0] === 'object') list[0] = { ...list[0], port: routes[list[0].port] ?? list[0].port };
  else list[0] = routes[list[0]] ?? list[0];
  return connect.apply(this, args);
};
