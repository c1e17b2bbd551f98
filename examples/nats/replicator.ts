/** The program that replicates a stream between two NATS servers. It has no data of its own, so it can be killed at any time. */
import { connect } from '@nats-io/transport-node';
import { openStream } from './stream.js';
import { superviseStreams } from './supervisor.js';

const [name, east, west] = process.argv.slice(2);
if (!name || !east || !west) throw new Error('usage: replicator.ts STREAM EAST_HOST:PORT WEST_HOST:PORT');

const open = async (cluster: string, servers: string) =>
  openStream(await connect({ servers, maxReconnectAttempts: -1 }), cluster, name);
const supervisor = superviseStreams(await open('east', east), await open('west', west));
supervisor.start();
for await (const event of supervisor) if (event.type === 'problem') console.error(event.change, event.problem);
