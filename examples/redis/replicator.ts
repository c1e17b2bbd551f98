/** Replicates in one direction: `replicator.ts FROM_PORT TO_PORT`. It can be killed at any time, and several can run at once. */
import { setTimeout as wait } from 'node:timers/promises';
import { forwardTopic } from 'isthmus/forwarding';
import { converge } from './converge.js';
import { shardsOf } from './reader.js';
import { connect } from './server.js';
import { StreamLog } from './stream-log.js';

process.on('disconnect', () => process.exit());
const onError = (error: Error) => console.log(error.message);
const from = new StreamLog(await connect(Number(process.argv[2]), true));
const to = new StreamLog(await connect(Number(process.argv[3]), true));

void forwardTopic(() => shardsOf(from), to, { wait, onError });
for (; ; await wait(200)) await converge(from, to).catch(onError);
