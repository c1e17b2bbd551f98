/** The names of clusters, namespaces, topics and subscriptions, and the directions between clusters. */
import type { Direction } from '../../../supervisor/core/selection/index.js';
import { shortened } from './faults.js';
import { type Kind, text, Unfit } from './values.js';

export const NAME = text(/^[\w.-]{1,100}$/, 'a name of letters, digits, dots and dashes');
export const NAMESPACE = text(/^[\w=:.-]+\/[\w=:.-]+$/, 'tenant/namespace');

export type Warn = (text: string) => void;

function keptAsText(warn: Warn): (variable: string) => void {
  return (variable) => warn(`the environment variable ${variable} is not set, so \${${variable}} is part of a name`);
}

const TOPIC = /^[\w=:.*-]+\/[\w=:.*-]+\/[^\s/]+(?: +[^\s/]+)*$/;
/** `orders.*` can be a pattern for `orders.created`, but `.*` and `orders-.*` were meant as regular expressions. */
const REGULAR_EXPRESSION = /[/_-]\.[*+]|\\d|\][*+]/;

export function withoutScheme(topic: string): string {
  return topic.replace(/^(topic|persistent):\/\//, '');
}

/** A name or a pattern. It is returned without its scheme. */
export function topicName(warn: Warn): Kind<string> {
  return {
    rule: 'tenant/namespace/topic',
    onUnset: keptAsText(warn),
    read(given) {
      const name = withoutScheme(given);
      if (!TOPIC.test(name)) return new Unfit(whyNoTopic(name));
      if (REGULAR_EXPRESSION.test(name)) {
        warn(`${shortened(name)} is not a regular expression: * alone stands for any text, and all else for itself`);
      }
      return name;
    },
  };
}

function whyNoTopic(name: string): string | undefined {
  if (name.includes('://')) return 'only scalable topics are replicated, whose names begin with topic://';
  if (/^[\w.*-]+$/.test(name)) return `in Pulsar's default namespace, write public/default/${shortened(name)}`;
  if (/^[\w.*-]+\/[\w.*-]+\/?$/.test(name)) return 'for all topics of a namespace, write tenant/namespace/*';
  return undefined;
}

export function subscriptionName(warn: Warn): Kind<string> {
  const kind = text(/\S/, 'the name of a subscription');
  return {
    ...kind,
    onUnset: keptAsText(warn),
    read(given) {
      if (/^!\s/.test(given))
        warn(`'${shortened(given)}' excludes only names that begin with a space; remove the space`);
      return kind.read(given);
    },
  };
}

export function clusterName(clusters: readonly string[]): Kind<string> {
  return {
    rule: `one of the clusters ${shortened(clusters.join(', '))}`,
    read: (given) => (clusters.includes(given) ? given : new Unfit()),
  };
}

export function direction(clusters: readonly string[]): Kind<Direction> {
  return {
    rule: 'a direction such as east -> west',
    read(given) {
      const [, from, to] = /^([\w.-]+)\s*(?:->|→)\s*([\w.-]+)$/.exec(given) ?? [];
      if (from === undefined || to === undefined) {
        return new Unfit(given.includes('<') ? 'write each direction by itself, from left to right' : undefined);
      }
      const unknown = [from, to].find((name) => !clusters.includes(name));
      if (unknown !== undefined) return new Unfit(`${shortened(unknown)} is not among the clusters`);
      return from === to ? new Unfit(`cluster ${from} cannot replicate to itself`) : [from, to];
    },
  };
}
