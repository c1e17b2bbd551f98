/** The process of one cluster: the tutorial's server, which here ends with the demo, even if the demo is killed. */
process.on('disconnect', () => process.exit(1));
await import('../tutorial/server.js');

export {};
