/**
 * Sends the lines of a file to a topic, beginning with line LINE. Usage: `program.ts CONFIG LINE`. It prints how many lines are
 * stored on disk, because the sender delivers these even if the process is killed.
 */
import { readFileSync } from 'node:fs';
import { createHttpsSender } from 'isthmus/https-sender';

const [config = '', start = '0'] = process.argv.slice(2);
const { file, folder, remote } = JSON.parse(readFileSync(config, 'utf8'));
const lines = readFileSync(file, 'utf8').trimEnd().split('\n');

const sender = createHttpsSender({ folder, remote });
for (let at = Number(start); at < lines.length; at += 500) {
  const some = lines.slice(at, at + 500);
  // Concurrent sends share one write to the disk.
  await Promise.all(some.map((line) => sender.send({ key: JSON.parse(line).origin, payload: line })));
  console.log(at + some.length);
}

// Wait until the target has all records.
await sender.flush();
await sender.stop();
