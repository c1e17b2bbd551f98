/**
 * The settings of a topic. A new one needs a member of `TopicSettings` and a row of the table. The defaults, the checks of the library
 * and of the file, the JSON Schema and the reference page come from that row.
 */

/** Limits on the rate of replication. An absent member means no limit. */
export interface Rate {
  readonly bytesPerSecond?: number;
  readonly messagesPerSecond?: number;
}

/** The names of the source cluster and of the destination cluster. */
export type Direction = readonly [from: string, to: string];

/** How one topic is replicated, with all defaults applied. */
export interface TopicSettings {
  /** The (source, destination) cluster pairs of the topic. If empty, the topic is not replicated. */
  readonly directions: readonly Direction[];
  /** Where replication begins if the topic was never replicated before. Undefined means `earliest`, but a topic that Pulsar has migrated then waits. */
  readonly startAt: 'earliest' | 'latest' | undefined;
  /** If true, the topic is created where it is missing on a destination cluster. If false, replication waits for it. */
  readonly createTopics: boolean;
  /** Unless it is false, topics that isthmus creates get the subscriptions, properties and policies that they have on the source. */
  readonly copyAttributes: boolean | undefined;
  /**
   * If true, the layouts of all clusters are made equal. If false, they stay different, and every batch whose messages belong to
   * several remote segments has to be divided.
   */
  readonly convergeLayouts: boolean;
  /** On Pulsar: if true, segments are merged when they are cold on all clusters, by the policy of the brokers. */
  readonly mergeColdSegments?: boolean;
  /** If true, no cluster splits automatically, or follows a split, beyond the lowest `maxSegments` of all clusters. */
  readonly keepLowestCap?: boolean;
  /** If true, the parts of a divided batch are compressed like the batch. If false, they are sent uncompressed. */
  readonly compressParts: boolean;
  readonly unkeyedBatches: 'inspect' | 'trust';
  /** Messages older than this are not replicated. With 0 or undefined, there is no limit. */
  readonly messageTtlSeconds: number | undefined;
  /** The rate limit for each direction of the topic. Unlimited if not set. */
  readonly rate: Rate;
  /** The subscriptions to prepare for failover, so that their consumers can resume on another cluster if one is lost. On Pulsar, `*` stands for any text, and `!` before an entry excludes. */
  readonly subscriptions: readonly string[];
  /** The cluster on which the consumers of `subscriptions` run. It declares the others standbys, once for each value. */
  readonly active?: string | undefined;
  /** If true, the messages are compared with their copies continuously. */
  readonly audit: boolean;
  /** The pause between two comparisons of the audit. */
  readonly auditIntervalSeconds: number;
  /** The limit for what the audit of one direction reads from both clusters together. */
  readonly auditBytesPerSecond: number;
}

/** Topic settings as the user gives them. The directions `policy` take the directions from Pulsar's `replication_clusters`. */
export type GivenSettings = Omit<TopicSettings, 'directions'> & {
  readonly directions: readonly Direction[] | 'policy';
};

/** The values that a setting can have. */
export type SettingValues =
  | { readonly kind: 'flag' | 'bytes' | 'rate' | 'subscriptions' | 'directions' | 'cluster' }
  | { readonly kind: 'choice'; readonly choices: readonly string[] }
  | { readonly kind: 'seconds'; readonly least: number; readonly most?: number };

export interface SettingRow<Value = unknown> {
  readonly values: SettingValues;
  readonly usual: Value;
  /** One or two sentences of Markdown for operators, without the last full stop. */
  readonly about: string;
  /** The default in words, and a value in YAML. Both are needed unless the default is a word or a number. */
  readonly words?: { readonly absent?: string; readonly example: string };
}

const FLAG = { kind: 'flag' } as const;

export const TOPIC_SETTINGS: { readonly [Name in keyof TopicSettings]-?: SettingRow<TopicSettings[Name]> } = {
  directions: {
    values: { kind: 'directions' },
    usual: [],
    about:
      "From which cluster to which: `[east -> west]`. With `[]`, the topic is not replicated. With `policy`, the clusters' own policies decide",
    words: { absent: 'between all clusters, both ways', example: '[east -> west]' },
  },
  startAt: {
    values: { kind: 'choice', choices: ['earliest', 'latest'] },
    usual: undefined,
    about:
      'Where a topic starts that was never replicated: `earliest`, or `latest` for messages sent after both clusters were first reached',
    words: { absent: '`earliest`, but a topic that Pulsar has migrated waits for a value', example: 'latest' },
  },
  createTopics: {
    values: FLAG,
    usual: false,
    about: 'Create the topic where it is missing on a destination. Otherwise, replication waits for it',
  },
  copyAttributes: {
    values: FLAG,
    usual: undefined,
    about:
      'Give a created topic the subscriptions, properties and policies that it has on the source. If `false`, brokers delete its messages until it has a subscription or a retention',
    words: { absent: '`true`', example: 'false' },
  },
  convergeLayouts: {
    values: FLAG,
    usual: true,
    about:
      'Split and merge segments until they are equal on all clusters. If `false`, entries that do not fit are always re-batched',
  },
  mergeColdSegments: {
    values: FLAG,
    usual: false,
    about:
      "Merge segments that are cold on all clusters, by the thresholds of the brokers' policy. Needs `convergeLayouts`",
  },
  keepLowestCap: {
    values: FLAG,
    usual: false,
    about: 'Keep the splits of all clusters within the lowest `maxSegments`. Needs `convergeLayouts`',
  },
  compressParts: {
    values: FLAG,
    usual: true,
    about:
      'Compress the parts of a re-batched entry with its codec. If `false`, they are sent uncompressed, which needs less CPU',
  },
  unkeyedBatches: {
    values: { kind: 'choice', choices: ['inspect', 'trust'] },
    usual: 'inspect',
    about:
      'While layouts differ, `inspect` opens batches that seem to have no keys. `trust` saves this work if no message of the topic has a key',
  },
  messageTtlSeconds: {
    values: { kind: 'seconds', least: 0 },
    usual: undefined,
    about: 'Older messages are not replicated. With 0, all are',
    words: { absent: 'no limit', example: '1h' },
  },
  subscriptions: {
    values: { kind: 'subscriptions' },
    usual: [],
    about:
      "Subscriptions whose consumers can continue on another cluster after the loss of theirs: names, patterns with `*`, and exclusions such as `'!test-*'`",
    words: { example: '[billing]' },
  },
  active: {
    values: { kind: 'cluster' },
    usual: undefined,
    about:
      'The cluster on which the consumers of `subscriptions` run. isthmus creates its mirrors on the other clusters. After that, only a switch changes the active cluster',
    words: { absent: 'the only cluster on which consumers acknowledge', example: 'east' },
  },
  rate: {
    values: { kind: 'rate' },
    usual: {},
    about: 'The limit for each topic and direction: `bytesPerSecond`, `messagesPerSecond`, or both',
    words: { absent: 'unlimited', example: '{ messagesPerSecond: 1000 }' },
  },
  audit: { values: FLAG, usual: false, about: 'Compare the messages with their copies continuously' },
  auditIntervalSeconds: {
    values: { kind: 'seconds', least: 1, most: 86_400 },
    usual: 30,
    about: 'The pause between two comparisons of the audit, at most a day',
  },
  auditBytesPerSecond: {
    values: { kind: 'bytes' },
    usual: 5_000_000,
    about: 'The limit for what the audit of one direction reads from both clusters together',
  },
};

/** The settings of a topic for which the user has given none. By default, every cluster replicates to every other one. */
export function defaultSettings(clusters: readonly string[]): TopicSettings {
  const usual = Object.entries(TOPIC_SETTINGS).map(([name, row]) => [name, row.usual]);
  return {
    ...(Object.fromEntries(usual) as TopicSettings),
    directions: clusters.flatMap((from) => clusters.filter((to) => to !== from).map((to): Direction => [from, to])),
  };
}
