/** The settings of the entries of `moves`. */
import type { z } from 'zod';
import { PARTITION_HASHES } from '../../../modules/ring/index.js';
import {
  ACCEPTANCES,
  INVENTORY_KINDS,
  isAcceptance,
  MAX_MOVE_SEGMENTS,
  type MoveSettings,
  type Rate,
} from '../../../supervisor/core/selection/index.js';
import { clusterName, topicName, type Warn, withoutScheme } from './names.js';
import { count } from './units.js';
import { choice, FLAG, group, type Kind, one, optional, required, several, table, Unfit } from './values.js';
import { expand } from './variables.js';

/** An entry of `moves`. `key` leads to it in the file. */
export interface MoveEntry {
  readonly key: string;
  readonly name: string;
  readonly settings: MoveSettings;
  /** The kind of topic that a scheme in `as` names. */
  readonly wantedKind: TopicKind | undefined;
}

type TopicKind = 'classic' | 'scalable';

export function kindOf(name: string): TopicKind | undefined {
  return name.startsWith('topic://') ? 'scalable' : name.startsWith('persistent://') ? 'classic' : undefined;
}

/** Like `topicName`, but keeps the scheme. */
function destinationName(warn: Warn): Kind<string> {
  const kind = topicName(warn);
  return {
    ...kind,
    read(given) {
      const name = kind.read(given);
      return name instanceof Unfit ? name : given;
    },
  };
}

const KIND = choice(...INVENTORY_KINDS);

/** A kind is read in any case of letters. The name after it stays as it is written. */
const ACCEPTANCE: Kind<NonNullable<MoveSettings['accept']>[number]> = {
  rule: `one of ${ACCEPTANCES}`,
  read(given) {
    const [written = '', ...name] = given.split(':');
    const kind = KIND.read(written);
    const entry = kind instanceof Unfit ? kind : [kind, ...name].join(':');
    return isAcceptance(entry) ? entry : new Unfit();
  },
};

export function movesSchema(clusters: readonly string[], warn: Warn, rate: z.ZodType<Rate>) {
  const shape = {
    from: required(one(clusterName(clusters)), { about: 'The cluster of the source' }),
    to: required(one(clusterName(clusters)), { about: 'The cluster of the destination. It may be that of the source' }),
    as: optional(one(destinationName(warn)), {
      about: "The name of the destination. Its `*` gets the text that the pattern's `*` has matched",
      absent: 'that of the source',
    }),
    partitions: optional(one(count(0, MAX_MOVE_SEGMENTS)), {
      about: 'The destination is a classic topic with this number of partitions. With 0, it is not partitioned',
      absent: 'as it exists, or like the source',
    }),
    segments: optional(one(count(1, MAX_MOVE_SEGMENTS)), {
      about: 'The destination is a scalable topic, and is created with this number of segments',
      absent: 'as it exists, or like the source',
    }),
    hash: optional(one(choice(...PARTITION_HASHES)), {
      about:
        'The hash of the producers that will use a classic destination: `java`, `go` or `murmur3`. Needed unless its partitions divide those of the source',
    }),
    accept: optional(several(ACCEPTANCE, { mayBeEmpty: true }), {
      about:
        'What may be left behind: kinds, or a kind for one subscription, as in `messageIds:billing`. `isthmus check` names the entries that the move needs',
    }),
    copyAttributes: optional(one(FLAG), {
      about:
        'Give the destination the policies, permissions and properties of the source, and create its tenant and namespace',
      absent: '`false`',
    }),
    rate: optional(rate, { about: 'The limit for each moved topic', absent: 'unlimited' }),
  } satisfies { readonly [Name in keyof MoveSettings]-?: z.ZodType<MoveSettings[Name]> };
  return table(topicName(warn), group(shape), 0, '').transform((entries) =>
    Object.entries(entries).map(
      ([key, { as, ...rest }]): MoveEntry => ({
        key,
        name: withoutScheme(expand(key).text),
        settings: as === undefined ? rest : { ...rest, as: withoutScheme(as) },
        wantedKind: kindOf(as ?? ''),
      }),
    ),
  );
}
