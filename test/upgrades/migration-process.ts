/**
 * Migrates when a line arrives on stdin, and prints how that has ended: `node migration-process.js FROM TO [USER_ID]`. With a user id,
 * it first gives up the rights of root.
 */
import { once } from 'node:events';
import { migrateStore } from 'isthmus/adapters/lmdb';

const [from = '', to = '', userId] = process.argv.slice(2);
console.log('loaded');
await once(process.stdin, 'data');
process.stdin.destroy();
if (userId !== undefined && process.getuid?.() === 0) process.setuid?.(Number(userId));
console.log(await migrateStore({ from, to, cluster: 'east' }).then(() => 'done', String));
