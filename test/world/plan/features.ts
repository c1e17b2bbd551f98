/** The optional features of a world. Each has its own dice, so a new one changes only the seeds that turn it on. */
import { Dice } from '../machine/dice.js';
import type { Mix } from './mix.js';

interface Row {
  /** Its share of the seeds that have optional features, and that it fits. */
  readonly share: number;
  /** `has` knows the features in the rows above. */
  fits?(mix: Mix, has: (feature: string) => boolean): boolean;
}

const replicates = ({ move }: Mix) => move === undefined;
const moves = ({ move }: Mix) => move !== undefined;

const FEATURES = {
  /** Some tasks of the brokers take seconds. */
  stalls: { share: 0.25 },
  /** A seal takes up to seconds, and the application has writes in flight during it. */
  slowSeals: { share: 0.6 },
  /** Some readers take seconds to open, so a topic can look idle before its first read. */
  slowReaders: { share: 0.4, fits: ({ sleepAfterMs }) => sleepAfterMs !== undefined },
  compression: { share: 0.2 },
  schemas: { share: 0.4 },
  /** The schema of `a` was once deleted, so its numbers do not begin at 0. */
  deletedSchema: { share: 0.4, fits: (_, has) => has('schemas') },
  enforcedSchemas: { share: 0.3, fits: (_, has) => has('schemas') },
  tokens: { share: 0.3 },
  /** Brokers can be overloaded, and can get quotas. */
  limits: { share: 0.4 },
  /** Only for moves. A topic that replication creates gets its attributes by default. */
  copyAttributes: { share: 0.6 },
  /** Replication creates topics with `copyAttributes: false`. */
  bareTopics: { share: 0.4, fits: (mix, has) => replicates(mix) && !has('copyAttributes') },
  /** `a` has policies, rights and properties that change nothing in the model. */
  attributes: { share: 0.7, fits: (mix, has) => replicates(mix) || has('copyAttributes') },
  topicPolicies: { share: 0.5 },
  /** The operator runs `check`, `pause` and `accept-loss`. At the end, `verify --repair` and `end` follow. */
  commands: { share: 0.6 },

  /** `b` refuses the largest messages of `a`, and the operator skips them. */
  smallDestination: { share: 0.2, fits: (mix, has) => replicates(mix) && has('commands') && !has('compression') },
  resets: { share: 0.35, fits: (mix, has) => replicates(mix) && has('commands') && !has('smallDestination') },
  resetsToEnd: { share: 0.4, fits: (_, has) => has('resets') },
  startsAtEnd: { share: 0.15, fits: (mix, has) => replicates(mix) && !mix.follows && !has('resets') },
  /** The setting `active` is missing, as it is by default. */
  unnamedActive: { share: 0.5, fits: ({ follows }) => follows },
  /** isthmus merges cold segments, and keeps the lowest cap. */
  scaling: { share: 0.3, fits: ({ convergeLayouts }) => convergeLayouts },
  /** The policies of the clusters name the directions, and a pattern selects the namespace. */
  byPolicy: { share: 0.4, fits: ({ directions }) => directions.some(([from]) => from !== 'a') },

  /** One command cuts all topics over. */
  group: { share: 0.5, fits: moves },
  undo: { share: 0.5, fits: moves },
  /** The clients keep running, and their address is switched. */
  keepsClients: { share: 0.45, fits: moves },
  /** The consumer has once sought a message id, and discards all lower ones. */
  seeks: { share: 0.5, fits: (_, has) => has('keepsClients') },
  higherIds: { share: 0.6, fits: (_, has) => has('keepsClients') },
  newNamespace: { share: 0.5, fits: (mix, has) => moves(mix) && has('copyAttributes') && !has('tokens') },
  compaction: { share: 0.5, fits: ({ move }) => move?.partitions !== undefined && 'partitions' in move.destination },

  chunks: {
    share: 0.3,
    fits: ({ consumer }, has) => !(consumer || has('keepsClients') || has('compaction') || has('compression')),
  },
} satisfies Record<string, Row>;

export type Feature = keyof typeof FEATURES;

export const uses = ({ features = [] }: Mix, feature: Feature): boolean => features.includes(feature);

/** Half of the seeds have no optional feature. */
export function withFeatures(seed: number, mix: Mix): Mix {
  if (!new Dice(seed, 'with features').chance(moves(mix) ? 0.8 : 0.5)) return mix;
  const features: Feature[] = [];
  const has = (name: string) => features.includes(name as Feature);
  for (const [name, { share, fits }] of Object.entries<Row>(FEATURES)) {
    if (new Dice(seed, `feature ${name}`).chance(share) && fits?.(mix, has) !== false) features.push(name as Feature);
  }
  const { partitions = 2 } = mix.move ?? {};
  return {
    ...mix,
    features,
    policies: {
      ...mix.policies,
      ...(has('enforcedSchemas') && { schemaValidationEnforced: true }),
      ...(has('byPolicy') && { replication: mix.clusters }),
      ...(has('compaction') && { compactionThreshold: 1_000 }),
    },
    broker: {
      ...mix.broker,
      ...{ hasTokens: has('tokens'), hasTopicPolicies: has('topicPolicies') },
      ...(has('stalls') && { stallShare: 0.03 }),
      ...(has('slowSeals') && { sealMs: 3_000 }),
      ...(has('slowReaders') && { slowReaderShare: 0.15 }),
      // Only a super-user may list the tenants, or create one.
      ...((has('byPolicy') || has('newNamespace')) && { hasSuperUser: true }),
    },
    ...(has('compaction') && { startsLate: true }),
    ...(has('keepsClients') && {
      ...{ move: { partitions, destination: { partitions } }, producersWait: true },
      consumer: has('seeks') ? 'queue' : (mix.consumer ?? 'stream'),
    }),
  };
}
