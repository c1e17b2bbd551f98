/** The commands and options of the program. The parser, the help and `docs/reference/commands.md` all come from these tables. */

export const DEFAULT_CONFIG = 'isthmus.yaml';
export const CONFIG_VARIABLE = 'ISTHMUS_CONFIG';

export interface Option {
  readonly type: 'string' | 'boolean';
  readonly short?: string;
  readonly multiple?: boolean;
  /** The placeholder for the value in the help, such as FILE. */
  readonly value?: string;
  readonly default?: string | boolean;
  /** The only values that are accepted. */
  readonly choices?: readonly string[];
  readonly help: string;
}

export const OPTIONS = {
  all: { type: 'boolean', default: false, help: 'in place of TOPIC: all topics' },
  'assume-missing': {
    type: 'string',
    value: 'FROM..TO',
    help: 'with --repair, also send the messages of this period that the destination may have deleted. Consumers can get duplicates',
  },
  cluster: {
    type: 'string',
    value: 'NAME',
    help: 'only what is replicated from this cluster. Segment numbers are those of this cluster',
  },
  config: {
    type: 'string',
    short: 'c',
    value: 'FILE',
    help: `the configuration file. Default: the variable ${CONFIG_VARIABLE}, or ${DEFAULT_CONFIG}`,
  },
  encoded: {
    type: 'boolean',
    default: false,
    help: 'the arguments are percent-encoded names, and never patterns: %2A is a star',
  },
  'dry-run': { type: 'boolean', default: false, help: 'print what would happen, and change nothing' },
  'fail-on': {
    type: 'string',
    value: 'SEVERITY',
    choices: ['critical', 'warning'],
    help: 'end with exit code 1 if there is a problem of this severity or worse: critical or warning',
  },
  force: { type: 'boolean', default: false, help: 'continue although consumers would not get some messages' },
  from: { type: 'string', value: 'NAME', help: 'the same as --cluster' },
  'from-client-conf': {
    type: 'string',
    multiple: true,
    value: '[NAME=]FILE',
    help: "take a cluster from a client.conf of Pulsar's tools. Give it once for each cluster",
  },
  help: { type: 'boolean', short: 'h', default: false, help: 'explain the command' },
  json: { type: 'boolean', default: false, help: 'print the result as JSON' },
  'keep-clients': {
    type: 'boolean',
    default: false,
    help: 'the clients keep running, and you switch their address when the command says so',
  },
  last: { type: 'string', value: 'TIME', help: 'only the messages of this last time, such as 15m or 1d' },
  log: {
    type: 'string',
    default: 'text',
    value: 'FORMAT',
    choices: ['text', 'json'],
    help: 'text, or json for one object on each line',
  },
  lost: { type: 'string', value: 'NAME', help: 'this cluster is lost, and is not contacted' },
  rate: { type: 'string', default: '20MB', value: 'SIZE', help: 'read at most this much in a second' },
  repair: { type: 'boolean', default: false, help: 'send missing messages again' },
  schema: { type: 'boolean', default: false, help: 'print the JSON Schema of the configuration, and write no file' },
  'switch-address': {
    type: 'string',
    value: 'PROGRAM',
    help: 'like --keep-clients, but call this program with the argument closed, destination or source',
  },
  to: { type: 'string', value: 'NAME', help: 'only what is replicated to this cluster' },
  terminate: { type: 'boolean', default: false, help: 'close the source for good at the end. This cannot be undone' },
  trace: { type: 'string', value: 'TOPIC', help: 'print each step of the replication of a topic' },
  undo: { type: 'boolean', default: false, help: 'let producers and consumers continue on the source again' },
  verbose: { type: 'boolean', default: false, help: 'print each topic with all its details' },
  version: { type: 'boolean', short: 'v', default: false, help: 'print the version' },
  watch: { type: 'boolean', default: false, help: 'print the status every two seconds' },
  yes: { type: 'boolean', short: 'y', default: false, help: 'do not ask before data is destroyed' },
} as const satisfies Record<string, Option>;

export type OptionName = keyof typeof OPTIONS;

type Argument = 'TOPIC' | 'SEGMENT' | 'SUBSCRIPTION' | 'COMMAND';

/** The headings of the help. */
export const GROUPS = {
  setup: 'Set up and run',
  verify: 'Verify and repair',
  recovery: 'Disaster recovery (failover and failback)',
  migration: 'Migration',
  replication: 'Control the copying of scalable topics and migrations',
  cleanup: 'Clean up',
} as const;

export interface Command {
  readonly group: keyof typeof GROUPS;
  /** The arguments. Those in brackets are optional. */
  readonly takes: readonly (Argument | `[${Argument}]` | '[TOPIC...]')[];
  /** The options besides the common ones, and besides those that come with the argument TOPIC. */
  readonly options: readonly OptionName[];
  /** Replaces the general description of an option for this command. */
  readonly meanings?: { readonly [Name in OptionName]?: Pick<Option, 'help' | 'value' | 'choices'> };
  readonly summary: string;
  readonly details?: string;
  /** Calls, without the name of the program. */
  readonly examples?: readonly string[];
}

export const COMMON_OPTIONS: readonly OptionName[] = ['config', 'json', 'help'];
export const TOPIC_OPTIONS: readonly OptionName[] = ['all', 'encoded'];

const TABLE = {
  init: {
    group: 'setup',
    takes: [],
    options: ['from-client-conf', 'schema'],
    summary: 'write a configuration file with an example for each job',
    details: 'It does not overwrite a file.',
    examples: ['init', 'init --from-client-conf east=east/client.conf --from-client-conf west=west/client.conf'],
  },
  check: {
    group: 'setup',
    takes: ['[TOPIC]'],
    options: ['verbose'],
    summary: 'read the clusters, and say what is wrong and how to fix it',
    details:
      'It changes nothing. With TOPIC, it leaves out the findings about other topics. If the configuration has only clusters, TOPIC names classic topics to check.',
  },
  run: {
    group: 'setup',
    takes: [],
    options: ['log', 'trace'],
    meanings: { json: { help: 'the same as --log json' } },
    summary: 'sync, audit, migrate and replicate, as the configuration says',
  },
  status: {
    group: 'setup',
    takes: ['[TOPIC]'],
    options: ['watch', 'fail-on'],
    summary: 'show problems, lags and the recovery point (RPO)',
    examples: ['status', "status 'shop/eu/*' --watch"],
  },
  help: {
    group: 'setup',
    takes: ['[COMMAND]'],
    options: [],
    summary: 'list the commands, or explain one',
  },
  verify: {
    group: 'verify',
    takes: ['TOPIC'],
    options: ['cluster', 'from', 'to', 'last', 'rate', 'repair', 'assume-missing', 'dry-run', 'yes', 'verbose', 'log'],
    meanings: { yes: { help: 'with --repair, also send the messages of a classic topic that can do harm' } },
    summary: 'compare the clusters; with --repair, send missing messages again',
    details:
      'It finds messages that are missing, changed, duplicated or out of order. For classic topics that Pulsar replicates itself, the configuration needs only the clusters. Without --repair, nothing is changed.',
    examples: [
      'verify shop/eu/orders',
      'verify --all --to west --last 1h',
      'verify shop/eu/orders --repair --dry-run',
      'verify shop/eu/orders --to west --repair --assume-missing 2027-01-04T10:00Z..2027-01-04T11:30Z',
    ],
  },
  'accept-loss': {
    group: 'verify',
    takes: ['TOPIC'],
    options: ['cluster', 'from', 'to', 'dry-run', 'yes'],
    summary: 'close the reports of lost messages and of restored clusters',
    details:
      'A later loss is reported again. The audit of a classic topic stops keeping its missing messages, so the command asks first, or needs --yes.',
    examples: ['accept-loss shop/eu/orders --dry-run', "accept-loss 'shop/eu/*' --to west"],
  },
  switch: {
    group: 'recovery',
    takes: ['TOPIC', '[SUBSCRIPTION]'],
    options: ['from', 'cluster', 'lost', 'to', 'dry-run', 'force', 'yes', 'verbose'],
    meanings: {
      from: { help: 'the cluster on which the consumers have stopped' },
      cluster: { help: 'the same as --from' },
      lost: { help: 'in place of --from: the cluster is lost, and is not contacted' },
      to: { help: 'the cluster on which the consumers continue' },
    },
    summary: 'fail over or fail back: make another cluster the active one',
    details:
      'Consumers continue there where they stopped. Stop them first. For a drill, use --dry-run. Without SUBSCRIPTION, it switches all subscriptions that the configuration lists.',
    examples: [
      'switch shop/eu/orders billing --from east --to west',
      'switch --all --lost east --to west',
      'switch --all --from east --to west --dry-run',
    ],
  },
  resync: {
    group: 'recovery',
    takes: ['TOPIC', '[SUBSCRIPTION]'],
    options: ['from', 'cluster', 'to', 'dry-run', 'yes'],
    meanings: {
      from: { help: 'the active cluster, which is only read' },
      cluster: { help: 'the same as --from' },
      to: { help: 'the standby' },
      yes: { help: 'do not ask. Without a terminal, the command needs it' },
    },
    summary: 'let a standby follow the active cluster again',
    details:
      'Stop the consumers on the standby first. It rewinds what they have consumed. Without SUBSCRIPTION, it takes all subscriptions that the configuration lists.',
    examples: ['resync shop/eu/orders billing --from east --to west', 'resync --all --from east --to west --dry-run'],
  },
  cutover: {
    group: 'migration',
    takes: ['TOPIC', '[TOPIC...]'],
    options: ['dry-run', 'keep-clients', 'switch-address', 'undo', 'terminate', 'force', 'yes', 'verbose'],
    meanings: {
      force: { help: 'continue although the topics differ, or messages would stay behind' },
      yes: { help: 'do not ask before a source is terminated, or before running clients are sent on' },
    },
    summary: 'hand the subscriptions and producers of a migration over',
    details:
      'All named topics are cut over, or none. It says when to stop the consumers, and stops the producers itself. It can be interrupted and repeated. Keep isthmus run running until --terminate.',
    examples: [
      'cutover shop/eu/orders --dry-run',
      'cutover shop/eu/orders shop/eu/payments',
      'cutover --all --switch-address ./switch.sh',
      'cutover shop/eu/orders --terminate',
    ],
  },
  pause: {
    group: 'replication',
    takes: ['TOPIC', '[SEGMENT]'],
    options: ['cluster', 'from', 'to', 'dry-run'],
    summary: 'stop replicating until resume, also after restarts',
    details: 'The source keeps the messages.',
    examples: ['pause shop/eu/orders', 'pause --all --to west'],
  },
  resume: {
    group: 'replication',
    takes: ['TOPIC', '[SEGMENT]'],
    options: ['cluster', 'from', 'to', 'dry-run'],
    summary: 'continue after a pause',
    examples: ["resume 'shop/*/*'"],
  },
  skip: {
    group: 'replication',
    takes: ['TOPIC', '[SEGMENT]'],
    options: ['cluster', 'from', 'to', 'dry-run', 'yes'],
    summary: 'skip the entries that cannot be stored on the destination',
    details: 'They are never replicated.',
    examples: ['skip shop/eu/orders 2 --cluster east --to west'],
  },
  reset: {
    group: 'replication',
    takes: ['TOPIC'],
    options: ['cluster', 'to', 'from', 'dry-run', 'yes'],
    meanings: {
      from: {
        value: 'WHERE',
        choices: ['earliest', 'latest'],
        help: 'earliest starts at the first entry. latest starts after the last one, and drops the backlog',
      },
    },
    summary: 'forget what was sent, and start again',
    details: 'By default, replication starts after the last acknowledged entry.',
    examples: ['reset shop/eu/orders --cluster east --to west', 'reset --all --from latest --dry-run'],
  },
  merge: {
    group: 'replication',
    takes: ['TOPIC', 'SEGMENT', 'SEGMENT'],
    options: ['cluster', 'from', 'dry-run'],
    summary: 'merge two neighbouring segments on all clusters',
    examples: ['merge shop/eu/orders 3 4 --cluster east'],
  },
  end: {
    group: 'cleanup',
    takes: ['TOPIC'],
    options: ['cluster', 'from', 'to', 'lost', 'dry-run', 'yes'],
    meanings: { lost: { help: 'this cluster is lost for good: also remove what keeps messages for it' } },
    summary: 'clean up after a topic that is no longer configured',
    details:
      'It removes the subscriptions and cursors of isthmus, and lets the clusters merge segments again. Of a classic topic, it also removes the unused mirrors that isthmus has created, and lists what stays.',
    examples: ['end shop/eu/orders', 'end --all --dry-run'],
  },
} as const satisfies Record<string, Command>;

export type CommandName = keyof typeof TABLE;

export const COMMANDS: Readonly<Record<CommandName, Command>> = TABLE;

/** Users try the name of a job as a command. Each answer says which commands do that job. */
export const JOB_WORDS: readonly (readonly [word: RegExp, answer: string])[] = [
  [
    /^(fail-?over|promote)$/i,
    'To fail over, run this, and then start the consumers on the standby: isthmus switch --all --lost ACTIVE --to STANDBY',
  ],
  [
    /^(fail-?back|switch-?over)$/i,
    'While both clusters answer, stop the consumers, and run: isthmus switch --all --from ACTIVE --to STANDBY',
  ],
  [
    /^(migrate|migration|move)$/i,
    'To migrate a topic, list it under moves in the configuration, start isthmus run, and hand the applications over with: isthmus cutover TOPIC',
  ],
  [/^repair$/i, 'To send missing messages again, run: isthmus verify TOPIC --repair'],
];

export const EXIT_CODES = {
  0: 'success',
  1: 'the command has failed, or has found a fault or a difference',
  2: 'the call or the configuration is invalid',
  3: 'verify has found no difference, and cannot tell whether the clusters are equal, or has found no topic to compare',
};

export function isCommand(name: string): name is CommandName {
  return Object.hasOwn(COMMANDS, name);
}

export function takesTopic(command: CommandName): boolean {
  return COMMANDS[command].takes[0]?.includes('TOPIC') ?? false;
}

/** All options that a command accepts, with the meanings that they have for it. */
export function optionsOf(command: CommandName): ReadonlyMap<string, Option> {
  const { options, meanings } = COMMANDS[command];
  const names = [...options, ...(takesTopic(command) ? TOPIC_OPTIONS : []), ...COMMON_OPTIONS];
  return new Map(names.map((name) => [name, { ...OPTIONS[name], ...meanings?.[name] }]));
}

/** For example `isthmus skip TOPIC [SEGMENT]`. */
export function formOf(command: CommandName): string {
  return ['isthmus', command, ...COMMANDS[command].takes].join(' ');
}
