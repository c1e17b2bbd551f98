/**
 * All settings of the configuration file; those of a topic are in `TOPIC_SETTINGS`. The types, the defaults, the JSON Schema
 * and the tables in docs/reference/settings.md come from here. After a change:
 * `UPDATE_DOCS=1 npx vitest run project/reference`.
 */
import { hostname } from 'node:os';
import { z } from 'zod';
import {
  type GivenSettings,
  type SettingRow,
  type SettingValues,
  TOPIC_SETTINGS,
} from '../../../supervisor/core/selection/index.js';
import { ADMIN_URL, fileIn, HOST_NAME, LISTEN_HOST, SERVICE_URL, SNI_PROXY_URL } from './addresses.js';
import { classicSchema } from './classic-schema.js';
import { isGroup } from './document.js';
import { movesSchema } from './move-schema.js';
import {
  clusterName,
  direction,
  NAME,
  NAMESPACE,
  subscriptionName,
  topicName,
  type Warn,
  withoutScheme,
} from './names.js';
import { tokenSchema } from './secret-sources.js';
import { BYTES, count, MEMORY, seconds } from './units.js';
import {
  choice,
  FLAG,
  group,
  OTHER_FORM,
  one,
  optional,
  refuse,
  required,
  several,
  table,
  text,
  withDefault,
  word,
} from './values.js';
import { expand } from './variables.js';

/** The facts outside a value that its meaning depends on. */
export interface Surroundings {
  /** Where relative file names start. */
  readonly folder: string;
  /** The names of the clusters in the file. */
  readonly clusters: readonly string[];
  /**
   * True if the file has `moves`. It then needs no `topics`, and only one cluster. `moves: {}` counts, because `isthmus end` needs
   * a file without the move.
   */
  readonly hasMoves?: boolean;
  /** True if the file has `classicTopics`. It then needs no `topics`. */
  readonly hasClassic?: boolean;
  /** False for a command that finds its topics on the clusters. */
  readonly needsTopics?: boolean;
  readonly warn: Warn;
}

const RATE = group({
  bytesPerSecond: optional(one(BYTES), { about: 'The bytes in each second', absent: 'unlimited' }),
  messagesPerSecond: optional(one(count()), { about: 'The messages in each second', absent: 'unlimited' }),
});

const POLICY = word((given) => given === 'policy', 'policy', { const: 'policy' });

function valuesSchema(values: SettingValues, { clusters, warn }: Surroundings): z.ZodType {
  switch (values.kind) {
    case 'flag':
      return one(FLAG);
    case 'choice':
      return one(choice(...values.choices));
    case 'seconds':
      return one(seconds(values.least, values.most));
    case 'bytes':
      return one(BYTES);
    case 'rate':
      return RATE;
    case 'subscriptions':
      return several(subscriptionName(warn), { mayBeEmpty: true });
    case 'cluster':
      return one(clusterName(clusters));
    case 'directions':
      return z.union([POLICY, several(direction(clusters), { mayBeEmpty: true })]);
  }
}

function topicSchema(surroundings: Surroundings) {
  const rows = Object.entries<SettingRow>(TOPIC_SETTINGS).map(([name, { values, usual, about, words }]) => [
    name,
    optional(valuesSchema(values, surroundings), {
      about,
      ...(words ?? { absent: `\`${usual}\``, example: String(usual) }),
    }),
  ]);
  const shape = Object.fromEntries(rows) as {
    readonly [Name in keyof GivenSettings]-?: z.ZodExactOptional<z.ZodType<GivenSettings[Name]>>;
  };
  // An empty `rate` lifts the limit of a pattern. An empty `directions` could mean all or none, and is refused.
  return group(shape, { blank: ['rate', 'directions'] });
}

/** The keys of Pulsar's `client.conf` and of its clients. */
const PULSAR_NAMES = {
  brokerServiceUrl: 'serviceUrls',
  webServiceUrl: 'adminUrls',
  serviceHttpUrl: 'adminUrls',
  tlsTrustCertsFilePath: 'caFile',
  tlsCertificateFilePath: 'certFile',
  tlsKeyFilePath: 'keyFile',
  authParams: 'token',
  authPlugin: 'token',
};

/** TLS cannot send an IP address as the name of a server. */
const SNI_SERVICE_URL = /^pulsar\+ssl:\/\/(?!\[|[\d.]+(:|$))/;

function clusterSchema(folder: string) {
  const file = one(fileIn(folder));
  const shape = {
    serviceUrls: required(several(SERVICE_URL), {
      about: 'One or more URLs of brokers, a load balancer or a Pulsar proxy: `pulsar://` or `pulsar+ssl://`',
    }),
    adminUrls: required(several(ADMIN_URL), {
      about:
        'One or more URLs of the admin REST API: `http://` or `https://`, with the path prefix of an ingress if there is one',
    }),
    listenerName: optional(one(text(/^[^\s:,]+$/, 'the name of an advertised listener')), {
      about:
        'If the brokers have internal addresses: the one of their `advertisedListeners` that can be reached from here',
      absent: 'the internal one',
      example: 'external',
    }),
    sniProxyUrl: optional(one(SNI_PROXY_URL), {
      about: 'A proxy that routes TLS connections to the brokers by their server name',
      example: 'pulsar+ssl://gateway-west.example:4443',
    }),
    connectionsPerBroker: optional(one(count(1, 256)), {
      about:
        'The most connections to one broker on which entries are sent. As many again may be used to read, and for throttled topics',
      absent: '`16`',
      example: '4',
    }),
    stateNamespace: optional(one(NAMESPACE), {
      about: 'The state namespace of this cluster. Clusters that share a configuration store need different ones',
      absent: 'that of the program',
      example: 'public/isthmus-west',
    }),
    token: optional(tokenSchema(folder), {
      about:
        'The token of a role with the permissions produce and consume: `{ file: NAME }`, `{ env: NAME }` or `{ oauth2: ... }`',
      example: '{ file: west.token }',
    }),
    layoutToken: optional(tokenSchema(folder), {
      about: 'The same for a tenant admin, who may change layouts, create topics and create the state namespace',
      absent: '`token`',
      example:
        '{ oauth2: { issuerUrl: https://login.example, clientId: isthmus, clientSecret: { env: WEST_SECRET } } }',
    }),
    caFile: optional(file, {
      about: "A PEM file with the authorities that sign the brokers' certificates",
      absent: 'those of Node',
      example: 'authorities.pem',
    }),
    certFile: optional(file, {
      about: 'A PEM file with the certificate of the program. Without a token, the certificate proves the role',
      example: 'isthmus.pem',
    }),
    keyFile: optional(file, { about: 'A PEM file with the key of that certificate', example: 'isthmus-key.pem' }),
    rate: withDefault(RATE, null, {
      about: 'The limit for everything that is sent to this cluster: `bytesPerSecond`, `messagesPerSecond`, or both',
      absent: 'unlimited',
      example: '{ bytesPerSecond: 50MB, messagesPerSecond: 100000 }',
    }),
    maxSegments: withDefault(one(count()), 64, { about: "The brokers' `scalableTopicMaxSegments`" }),
    maxEntryBucketsPerSegment: withDefault(one(count(1, 1_024)), 1_024, {
      about: "The brokers' `scalableTopicEntryBucketMaxPerSegment`",
    }),
  };
  return group(shape, { instead: PULSAR_NAMES }).transform((given, context) => {
    const { certFile, keyFile, maxSegments, maxEntryBucketsPerSegment, ...cluster } = given;
    const { serviceUrls, sniProxyUrl } = cluster;
    if ((certFile === undefined) !== (keyFile === undefined)) {
      const missing = certFile === undefined ? 'certFile' : 'keyFile';
      refuse(context, 'is missing; it must be a file: certFile and keyFile belong together', [missing]);
    }
    if (sniProxyUrl !== undefined && !serviceUrls.every((url) => SNI_SERVICE_URL.test(url))) {
      refuse(context, 'with sniProxyUrl, each of the serviceUrls must be pulsar+ssl:// with a host name', [
        'serviceUrls',
      ]);
    } else if (new Set(serviceUrls.map((url) => url.split(':')[0])).size > 1) {
      refuse(context, 'either all URLs have TLS or none', ['serviceUrls']);
    }
    return {
      ...cluster,
      ...(certFile !== undefined && keyFile !== undefined && { certificate: { certFile, keyFile } }),
      caps: { maxSegments, maxEntryBucketsPerSegment },
    };
  });
}

/** An entry of `topics`. `key` leads to it in the file. */
export interface TopicEntry {
  readonly key: string | number;
  readonly name: string;
  readonly settings: Partial<GivenSettings>;
}

/** The word `policy`, a list of names, or names with their settings. */
function topicsSchema(settings: ReturnType<typeof topicSchema>, warn: Warn) {
  const name = topicName(warn);
  const isList = (given: unknown) => given !== undefined && !isGroup(given);
  return z.union([
    POLICY.transform((directions): TopicEntry[] => [{ key: 0, name: '*/*/*', settings: { directions } }]),
    z
      .preprocess((given, context) => (isList(given) ? given : refuse(context, OTHER_FORM)), several(name))
      .transform((names) => names.map((name, key): TopicEntry => ({ key, name, settings: {} }))),
    table(
      name,
      settings,
      1,
      'at least one topic is needed, here or under classicTopics or moves; for none, write topics: {}',
    ).transform((entries) =>
      Object.entries(entries).map(
        ([key, settings]): TopicEntry => ({ key, name: withoutScheme(expand(key).text), settings }),
      ),
    ),
  ]);
}

const NO_TOPICS = z
  .unknown()
  .refine((given = {}) => (Array.isArray(given) || isGroup(given)) && Object.keys(given).length === 0, OTHER_FORM)
  .transform((): TopicEntry[] => []);

const HTTP = group({
  host: withDefault(one(LISTEN_HOST), '127.0.0.1', { about: 'The address to listen on' }),
  port: withDefault(one(count(0, 65_535)), 8085, { about: 'The port to listen on' }),
  names: withDefault(several(HOST_NAME, { mayBeEmpty: true }), [], {
    about: 'The host names under which the page is called, other than `localhost`',
    absent: 'none',
    example: '[isthmus.example]',
  }),
});

const isFlag = (value: boolean) => (given: string) => FLAG.read(given) === value && !/\d/.test(given);
const HTTP_OR_FLAG = z.union([
  word(isFlag(false), undefined, { const: false }),
  word(isFlag(true), HTTP.parse({}), { const: true }),
  HTTP,
]);

/** Settings that are refused at the top of the file, and their places. */
const NOT_AT_THE_TOP = {
  directions: 'defaults.directions',
  startAt: 'defaults.startAt',
  createTopics: 'defaults.createTopics',
  convergeLayouts: 'defaults.convergeLayouts',
  namespaces: 'tenant/namespace/* in topics',
  rate: 'rate in each of the clusters',
};

const BUDGET = group({
  bytesPerSecond: withDefault(one(BYTES), '16MiB', { about: 'The bytes that are re-batched in each second' }),
  slots: withDefault(one(count()), 1, {
    about: 'The segments that are re-batched at the same time. Raise it to use more cores, up to eight',
  }),
});

const PREFIX = text(
  /^(?!pulsar\.repl)[\w.-]+$/,
  'a valid prefix (letters, digits, dots and dashes, not starting with pulsar.repl)',
);

/** The number of directions grows with the square of this. */
const MAX_CLUSTERS = 100;

export function configSchema(surroundings: Surroundings) {
  const { hasMoves = false, hasClassic = false, needsTopics = true } = surroundings;
  const settings = topicSchema(surroundings);
  const least = hasMoves && !hasClassic ? 1 : 2;
  const tooFew = least === 1 ? 'at least 1 cluster is needed' : 'at least 2 clusters are needed';
  const topics = topicsSchema(settings, surroundings.warn);
  const shape = {
    clusters: required(table(NAME, clusterSchema(surroundings.folder), least, tooFew, MAX_CLUSTERS), {
      about:
        'The clusters, each under the name that it has in Pulsar. Each copy of a message carries the name of its source, so keep these names',
      table: 'clusters',
    }),
    topics: required(hasMoves || hasClassic || !needsTopics ? z.union([NO_TOPICS, topics]) : topics, {
      about:
        'The scalable topics to replicate, as `tenant/namespace/topic`, where `*` stands for any text. Or `policy`, for the namespaces whose `replication_clusters` say so',
      absent: '`run` needs it, unless there are moves or classic topics. For none, write `topics: {}`',
    }),
    moves: optional(movesSchema(surroundings.clusters, surroundings.warn, RATE), {
      about:
        'The classic or scalable topics to move into other topics, each as `tenant/namespace/topic`. The last part may have one `*`',
      example: '{ public/default/invoices: { from: east, to: west, partitions: 5, hash: java } }',
      table: 'moves',
    }),
    classicTopics: optional(classicSchema(surroundings.clusters, surroundings.warn), {
      about:
        "The classic topics that Pulsar's own replicator copies, and which isthmus looks after. The last part of a name may have `*`",
      example: '{ shop/classic/*: { createTopics: true } }',
      table: 'classicTopics',
    }),
    defaults: withDefault(settings, null, {
      about:
        "The settings of all entries of `topics`; an entry's own value wins. `classicTopics` take only the interval and rate of the audit from here",
      absent: 'those of a topic',
      table: 'topics',
    }),
    http: withDefault(HTTP_OR_FLAG, null, {
      about: 'The status page and the metrics, or `false` for none',
      absent: 'on',
      isSpread: true,
    }),
    stateNamespace: withDefault(one(NAMESPACE), 'public/isthmus', {
      about: 'The namespace for cursors and locks on each cluster. The program creates it. It cannot be replicated',
    }),
    subscriptionPrefix: withDefault(one(PREFIX), 'isthmus', { about: 'The start of the names of all subscriptions' }),
    name: optional(one(NAME), {
      about: 'The name of this process. Processes with the same configuration share the work, and each needs its own',
      absent: 'host name and process id',
      example: 'isthmus-1',
    }),
    nearCluster: optional(one(clusterName(surroundings.clusters)), {
      about: 'The cluster beside which this process runs. Each direction goes to the processes nearest to its source',
      absent: 'unknown',
      example: 'east',
    }),
    sleepAfterSeconds: optional(one(seconds(1, 86_400)), {
      about:
        'A topic sleeps after this time without a message, and the processes divide the topics. Use it above a few hundred topics',
      absent: 'all topics stay awake in all processes',
      example: '1m',
    }),
    memory: withDefault(one(MEMORY), '128MiB', {
      about: 'The memory for the entries that a process reads ahead or has in flight, shared by all topics',
    }),
    budget: withDefault(BUDGET, null, {
      about: 'The limits for re-batching. Entries that are copied verbatim never wait for them',
      absent: 'as follows',
      isSpread: true,
    }),
  };
  // A key that begins with `x-` or a dot holds anchors, as in Docker Compose and GitLab.
  return group(shape, { ignored: /^(x-|\.|\$schema$)/, instead: NOT_AT_THE_TOP }).transform((given) => ({
    name: `${hostname()}-${process.pid}`,
    ...given,
  }));
}

export type GivenConfig = z.output<ReturnType<typeof configSchema>>;
export type ClusterConfig = Readonly<z.output<ReturnType<typeof clusterSchema>>>;
