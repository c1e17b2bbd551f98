#!/usr/bin/env node
/** The program `isthmus`: replicates scalable topics between Pulsar clusters. */
import { main } from './commands.js';
import { tuneHeap } from './heap.js';

tuneHeap();

// Treat a closed output pipe, as in `isthmus status --watch | head`, like a termination signal. Commands that modify a cluster
// still run to completion.
process.stdout.on('error', () => process.emit('SIGTERM'));

process.exitCode = await main(process.argv.slice(2));
// Exit as soon as the output is flushed, so that a request to an unresponsive cluster cannot keep the process alive.
process.stdout.write('', () => process.stderr.write('', () => process.exit()));
