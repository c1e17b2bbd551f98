/** Encodes names for URL paths of the admin REST API. Refuses names such as `..`, to prevent path traversal. */
import { unescape as percentDecoded } from 'node:querystring';
import { IsthmusError, show } from '../../../modules/errors.js';
import type { Segment } from '../../../modules/layout/index.js';

/**
 * Validates a topic name, and returns `tenant/namespace/name` encoded for a URL. Throws `invalidArgument` for an invalid name,
 * quoting the user's original spelling (`given`).
 */
export function topicPath(topic: string, given = topic): string {
  return pathOf(topic, 3, () => `topic ${show(given)}: tenant/namespace/name is needed`);
}

/** Checks the name of a namespace, and returns `tenant/namespace` encoded. Throws `invalidArgument` for an invalid name. */
export function namespacePath(namespace: string): string {
  return pathOf(namespace, 2, () => `namespace ${show(namespace)}: tenant/namespace is needed`);
}

/** The name of the Pulsar topic that stores a segment ends with this text, for example `0000-7fff-1`. */
export function segmentSuffix({ range, segmentId }: Pick<Segment, 'range' | 'segmentId'>): string {
  const hex = (hash: number) => hash.toString(16).padStart(4, '0');
  return `${hex(range.start)}-${hex(range.end)}-${segmentId}`;
}

/**
 * Returns `tenant/namespace/name` for the requests on an existing scalable topic. Brokers of 5.0.1 decode its name only when they
 * create it, so the name is sent as it is wherever a URL allows that. Ask `isMisread` first.
 */
export function scalablePath(topic: string, given = topic): string {
  const path = topicPath(topic, given);
  const name = topic.slice(topic.lastIndexOf('/') + 1);
  return isPlainInPath(name) ? path.slice(0, path.lastIndexOf('/') + 1) + name : path;
}

/** True if a URL can contain the name as it is. An encoded dot or slash is excluded, because it could change the path. */
export function isPlainInPath(name: string): boolean {
  return /^(?:[\w.~!'()*$&,:=@+-]|%(?!2[EF]|5C)[0-9A-F]{2})+$/i.test(name);
}

/** Returns why the admin REST API cannot serve a scalable topic, or undefined if it can. */
export function nameObstacle(topic: string): string | undefined {
  if (isPlainInPath(topic.slice(topic.lastIndexOf('/') + 1))) return undefined;
  return 'its name has a character that a URL must encode, and the admin REST API of Pulsar 5.0.1 does not find such scalable topics';
}

/**
 * Returns a filter that drops twins from the lists of one namespace, in the order in which the lists arrive. Beside a topic whose
 * name must be encoded, a broker lists a twin with the encoded name, which has no layout.
 */
export function twinFilter(): (topics: readonly string[]) => readonly string[] {
  const unserved = new Set<string>();
  return (topics) => {
    for (const topic of topics) if (nameObstacle(topic) !== undefined) unserved.add(topic);
    return topics.filter((topic) => unserved.has(topic) || !unserved.has(percentDecoded(topic)));
  };
}

function pathOf(name: string, length: number, fault: () => string): string {
  const parts = name.split('/');
  const isName = (part: string) => part !== '' && part !== '.' && part !== '..';
  if (parts.length !== length || !parts.every(isName)) throw new IsthmusError('invalidArgument', fault());
  return parts.map(encoded).join('/');
}

/** Encodes only the characters that a URL path cannot contain (RFC 3986, 3.3), and `+` and `;`, which brokers would misread. */
function encoded(name: string): string {
  return encodeURIComponent(name).replace(/%(?:24|26|2C|3A|3D|40)/g, decodeURIComponent);
}

/** The path of a classic topic, with or without `persistent://`. */
export function persistentPath(topic: string): string {
  return `persistent/${topicPath(topic.replace(/^persistent:\/\//, ''), topic)}`;
}

/** The path of the permissions that one role has on a topic. `topic` begins with `topic://` or `persistent://`. */
export function permissionPath(topic: string, role: string): string {
  const owner = topic.startsWith('topic://') ? `scalable/${topicPath(plainName(topic))}` : persistentPath(topic);
  return `${owner}/permissions/${encodeURIComponent(role)}`;
}

/** Takes the path of a planned request apart, because the spelling of a scalable topic depends on the version of the brokers. */
export function scalableTopicIn(path: string): { readonly topic: string; readonly suffix: string } | undefined {
  const [, topic, suffix = ''] = /^scalable\/([^/]+\/[^/]+\/[^/]+)(\/.*)$/.exec(path) ?? [];
  return topic === undefined ? undefined : { topic: decodeURIComponent(topic), suffix };
}

/** Returns `tenant/namespace/name`. */
export function plainName(topic: string): string {
  return topic.replace(/^(topic|persistent):\/\//, '');
}

/** The topics that brokers create for themselves. */
export const SYSTEM_TOPIC = /\/__(change_events|transaction_\w+)(-partition-\d+)?$|__transaction_pending_ack$/;
