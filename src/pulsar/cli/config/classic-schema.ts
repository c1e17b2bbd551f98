/** The settings of the entries of `classicTopics`. */
import type { z } from 'zod';
import {
  type ClassicTopicSettings,
  classicConflict,
  MISMATCH_CHOICES,
} from '../../../supervisor/core/selection/index.js';
import { clusterName, subscriptionName, topicName, type Warn, withoutScheme } from './names.js';
import { choice, FLAG, flagOr, group, one, optional, refuse, several, table } from './values.js';
import { expand } from './variables.js';

export function classicSchema(clusters: readonly string[], warn: Warn) {
  const shape = {
    createTopics: optional(one(FLAG), {
      about: 'Create the topic where it is missing, with the partitions of its source. Otherwise that is only reported',
      absent: '`false`',
    }),
    onPartitionMismatch: optional(one(choice(...MISMATCH_CHOICES)), {
      about: 'If the destination has fewer partitions: `stop` reports it, and `expand` adds the missing ones',
      absent: '`stop`',
    }),
    subscriptions: optional(several(subscriptionName(warn), { mayBeEmpty: true }), {
      about:
        "Subscriptions whose acknowledgements are synced to the other clusters, so that their consumers can fail over: names, patterns with `*`, and exclusions such as `'!test-*'`. A pattern selects those of the active cluster. A subscription that the standby already has waits for a `resync`",
      absent: 'none',
    }),
    active: optional(one(clusterName(clusters)), {
      about:
        'The cluster on which their consumers run at first. isthmus creates its mirrors on the other clusters. Once a role is stored, only a switch changes it',
      absent: 'the only cluster on which consumers acknowledge',
    }),
    audit: optional(one(flagOr('positions')), {
      about:
        'Compare the messages with their copies continuously, at the interval and rate of `defaults`. Both clusters keep them until then. `positions` finds missing, duplicated and reordered messages by reading the standby, and samples the contents. `true` compares all contents',
      absent: '`false`',
    }),
  } satisfies { readonly [Name in keyof ClassicTopicSettings]-?: z.ZodType<ClassicTopicSettings[Name]> };
  return table(topicName(warn), group(shape), 0, '').transform(
    (given, context): ReadonlyMap<string, ClassicTopicSettings> => {
      const nameOf = (key: string) => withoutScheme(expand(key).text);
      const entries = new Map(Object.entries(given).map(([key, settings]) => [nameOf(key), settings]));
      for (const [key, settings] of Object.entries(given)) {
        const conflict =
          entries.get(nameOf(key)) === settings
            ? classicConflict(entries, nameOf(key))
            : 'is given twice; write it once';
        if (conflict !== undefined) refuse(context, conflict, [key]);
      }
      return entries;
    },
  );
}
