/** Runs a command of the program against clusters of the model. */
import { parseCall } from '../../../src/pulsar/cli/arguments.js';
import { resyncCommand } from '../../../src/pulsar/cli/commands/resync/resync-command.js';
import { switchCommand } from '../../../src/pulsar/cli/commands/switch/switch-command.js';
import { parseConfig } from '../../../src/pulsar/cli/config/index.js';
import { ConfiguredCluster } from '../../../src/pulsar/cli/configured-cluster.js';
import { invocationOf } from '../../pulsar/cli/calls.js';
import type { Broker } from '../broker/broker.js';
import { addressesOf } from '../on-model.js';

export function connectTo(names: readonly string[], file: object) {
  const urls = names.map((name) => [
    name,
    { serviceUrls: addressesOf(name).serviceUrl, adminUrls: addressesOf(name).adminUrl },
  ]);
  const text = JSON.stringify({ clusters: Object.fromEntries(urls), ...file });
  const config = { ...parseConfig(text, 'isthmus.json'), name: `process ${Date.now()}` };
  return {
    config,
    clusters: new Map(Array.from(config.clusters, ([name, one]) => [name, new ConfiguredCluster(name, one, config)])),
  };
}

/** `line` is a call of `switch` or `resync`, and `file` the configuration without its clusters. */
export async function runCommand(line: string, file: object, names = ['east', 'west']) {
  const { config, clusters } = connectTo(names, file);
  const said: string[] = [];
  const command = line.startsWith('resync') ? resyncCommand : switchCommand;
  const code = await command(invocationOf(parseCall(line.split(' '), {}), said), config, clusters);
  return { code, said: said.join('\n') };
}

/** A broker fails some admin requests, until the returned function is called. */
export function failRequests(broker: Broker, fails: (path: string) => boolean, status = 503): () => void {
  const serve = broker.serve.bind(broker);
  broker.serve = (request, process, answer) =>
    fails(request.url.pathname) ? answer({ status, text: '' }) : serve(request, process, answer);
  return () => {
    broker.serve = serve;
  };
}
