/** The configuration that `isthmus init` writes. It shows each optional setting of the schema as a comment. */
import { type ClusterText, clustersFrom } from './client-conf.js';
import { type Described, described, type Setting, settingsOf } from './json-schema.js';

const WIDTH = 120;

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

const HEAD = `# The topics that isthmus replicates between Pulsar clusters. Before you run it: isthmus check
# A running program applies changes of this file, and logs which of them need a restart.
# Values can have units (16MiB, 1h) and variables (\${NAME}). Relative file names start at the folder of this file.
# For completion in an editor, run \`isthmus init --schema > isthmus.schema.json\`, and begin this file with the comment
# "yaml-language-server: $schema=isthmus.schema.json".`;

const TOPICS = `topics:
  public/default/orders:
    # subscriptions: [billing]
  public/flights/*:
    # startAt: latest
  # public/flights/tmp-*:
  #   directions: []`;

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
  const sections = settingsOf(described()).map((setting) => {
    const { name, schema } = setting;
    if (name === 'topics') return [...comment(setting), TOPICS];
    if (name === 'clusters') return [...comment(setting), 'clusters:', ...indented(clusterLines(clusters, schema))];
    if (name !== 'defaults') return explained(setting);
    return [...comment(setting), `${name}:`, ...indented(paragraphs(settingsOf(schema).map(explained)))];
  });
  return { text: `${paragraphs([[HEAD], ...sections]).join('\n')}\n`, notes };
}

/** The last cluster shows the settings that it does not have. */
function clusterLines(clusters: readonly ClusterText[], schema: Described): readonly string[] {
  return clusters.flatMap(({ name, values }, i) => {
    const own = Object.entries(values).map(([key, value]) => `${key}: ${value}`);
    const others = i < clusters.length - 1 ? [] : settingsOf(schema).filter((setting) => !(setting.name in values));
    return [`${name}:`, ...indented(paragraphs([own, ...others.map(explained)]))];
  });
}

function explained(setting: Setting): readonly string[] {
  const inner = setting.isSpread ? settingsOf(setting.schema) : [];
  const shown = (one: Setting) => `${one.name}: ${one.example ?? one.usual}`;
  const line = setting.isSpread ? `${setting.name}: { ${inner.map(shown).join(', ')} }` : shown(setting);
  return [...comment(setting), ...inner.map(({ name, about }) => `# - ${name}: ${about}.`), `# ${line}`];
}

function comment({ about, absent, example }: Setting): readonly string[] {
  const isShown = absent === undefined || example === undefined || absent === `\`${example}\``;
  const text = `${about}.${isShown ? '' : ` Default: ${absent}.`}`;
  return Array.from(text.matchAll(new RegExp(`(.{1,${WIDTH}})(?: |$)`, 'g')), ([, line]) => `# ${line}`);
}

function paragraphs(parts: readonly (readonly string[])[]): readonly string[] {
  return parts.flatMap((lines, i) => (i === 0 ? lines : ['', ...lines]));
}

function indented(lines: readonly string[]): readonly string[] {
  return lines.map((line) => line && `  ${line}`);
}
