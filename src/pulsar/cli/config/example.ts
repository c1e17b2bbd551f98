/** The configuration that `isthmus init` writes: the clusters, and an example for each job as a comment. */
import { stringify } from 'yaml';
import { type ClusterText, clustersFrom } from './client-conf.js';

const EXAMPLE_CLUSTERS: readonly ClusterText[] = [
  {
    name: 'east',
    values: { serviceUrls: 'pulsar://pulsar-east.example:6650', adminUrls: 'http://pulsar-east.example:8080' },
  },
  {
    name: 'west',
    values: { serviceUrls: 'pulsar+ssl://pulsar-west.example:6651', adminUrls: 'https://pulsar-west.example:8443' },
  },
];

const HEAD = `# Enter your clusters, and uncomment the jobs that you need. Then run "isthmus check" and "isthmus run".
# All settings are in docs/reference/settings.md, and "isthmus init --schema" prints them for an editor.

# Use the names that the clusters have in Pulsar. If a cluster needs a token, add "token: { file: NAME }".
clusters:`;

/** Each example has a namespace of its own, so that they also work together. Removing the `#` must leave valid YAML. */
function jobs([first, second]: readonly string[]): string {
  return `# Verifying and repairing the topics that Pulsar replicates needs only the clusters: isthmus verify 'shop/eu/*'

# Disaster recovery for classic (persistent://) topics that Pulsar replicates.
# The acknowledgements of these subscriptions are synced from the active cluster to the standby.
#classicTopics:
#  shop/eu/*: { subscriptions: [billing], active: ${first} }

# Migration of live topics, with their policies and permissions. Hand the applications over with: isthmus cutover 'shop/us/*'
# Keep "isthmus run" running until you have repeated that command with --terminate.
#moves:
#  shop/us/*: { from: ${first}, to: ${second}, copyAttributes: true }

# Replication of the scalable (topic://) topics of Pulsar 5, in all directions.
# isthmus switches off the merges of the brokers. With mergeColdSegments, it merges cold segments itself.
#topics:
#  public/default/orders: { createTopics: true, mergeColdSegments: true }
`;
}

export interface InitialFile {
  readonly text: string;
  /** Advice about the settings that could not be taken from a `client.conf`. */
  readonly notes: readonly string[];
}

/** Each of `clientConfs` is `FILE` or `NAME=FILE`, and gives one cluster. Throws `ConfigError`. */
export function initialFile(clientConfs: readonly string[] = []): InitialFile {
  const { clusters: given, notes } = clustersFrom(clientConfs);
  const missing = EXAMPLE_CLUSTERS.filter(({ name }) => !given.some((cluster) => cluster.name === name));
  const clusters = [...given, ...missing].slice(0, Math.max(2, given.length));
  const names = clusters.map(({ name }) => stringify(name).trim());
  const lines = clusters.flatMap(({ values }, i) => [
    `  ${names[i]}:`,
    ...Object.entries(values).map(([key, value]) => `    ${key}: ${value}`),
  ]);
  return { text: [HEAD, ...lines, '', jobs(names)].join('\n'), notes };
}
