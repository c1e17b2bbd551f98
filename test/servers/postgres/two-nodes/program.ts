/** The program of each process of the test: a node, or the producers of one cluster. */
import { runNode } from './node.js';
import type { Call, Notice, Settings } from './processes.js';
import { runProducers } from './producers.js';

const settings: Settings = JSON.parse(process.argv[2] ?? '');
const notify = (notice: Notice) => process.send?.(notice);
const commands =
  settings.role === 'node'
    ? await runNode(settings, (report) => notify({ type: 'report', report }))
    : await runProducers(settings);

process.on('message', ({ id, name, values }: Call) => {
  Promise.try(Reflect.get(commands, name), ...values).then(
    (result) => notify({ type: 'result', id, result }),
    (error) => notify({ type: 'error', id, message: String(error) }),
  );
});
process.once('disconnect', () => process.exit(1));
// A node that has stopped must end by itself, so this channel must not keep it alive.
if (settings.role === 'node') process.channel?.unref();
notify({ type: 'ready' });
