/** The connections to PostgreSQL, which the destination of forwarding and the storage of a broker share. */
export * from './clients.js';
export * from './primary.js';
export * from './schema.js';
export * from './standing-connection.js';
