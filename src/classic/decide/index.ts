/** The decisions about classic topics. Like `core`, they read no clock, random source, network or disk. */
export * from './recovery-point/index.js';
export * from './repair/index.js';
export * from './sync/index.js';
