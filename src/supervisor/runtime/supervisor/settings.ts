/** Checks the clusters and settings that the application gives to the supervisor, and fills in the defaults. */

import { checkInteger, IsthmusError, isRecord, show } from '../../../modules/errors.js';
import { RateLimit } from '../../../modules/rate-limit/index.js';
import { PARTITION_HASHES } from '../../../modules/ring/index.js';
import { detached } from '../../../platform/index.js';
import {
  ACCEPTANCES,
  classicConflict,
  defaultSettings,
  type GivenSettings,
  isAcceptance,
  isPattern,
  MAX_MOVE_SEGMENTS,
  MISMATCH_CHOICES,
  type Moves,
  moveConflict,
  type Rate,
  type Selection,
  type SettingRow,
  type SettingValues,
  TOPIC_SETTINGS,
} from '../../core/selection/index.js';
import type { SupervisedCluster } from '../../ports/index.js';
import type { SupervisorSettings } from './types.js';

type Clusters = ReadonlyMap<string, SupervisedCluster>;

export function clustersByName(clusters: readonly SupervisedCluster[], least: number): Clusters {
  const byName = new Map<string, SupervisedCluster>();
  for (const cluster of clusters) {
    const { name, keepDeletedMs = 0 } = cluster;
    if (typeof name !== 'string' || name === '') refuse(`the name of a cluster is ${show(name)}: must be a text`);
    if (byName.has(name)) refuse(`two clusters have the name ${show(name)}: each needs its own`);
    checkInteger(`keepDeletedMs of cluster ${name}`, keepDeletedMs);
    byName.set(name, cluster);
  }
  if (byName.size < least) refuse(`clusters has ${byName.size} entries: at least ${least} are needed`);
  return byName;
}

/** Returns the selection of topics, without policies. Throws `invalidArgument` if a setting is invalid. */
export function selectionOf(settings: SupervisorSettings, clusters: Clusters): Selection {
  if (!isRecord(settings.topics)) refuse(`topics is ${show(settings.topics)}: must map names or patterns to settings`);
  const defaults = { ...defaultSettings([...clusters.keys()]), ...present('defaults', settings.defaults ?? {}) };
  const topics = new Map(Object.entries(settings.topics).map(([entry, own]) => [entry, present(entry, own)]));
  checkSettings('defaults', defaults, clusters);
  for (const [entry, own] of topics) {
    checkSettings(entry, { ...defaults, ...own }, clusters);
    if (isPattern(entry) && ![...clusters.values()].some(({ watchTopics }) => watchTopics)) {
      refuse(`${entry}: a pattern needs a cluster with \`watchTopics\``);
    }
  }
  for (const [name, rate] of Object.entries(settings.rates ?? {})) {
    checkCluster('rates', name, clusters);
    checkRate(rate);
  }
  const [moves, classicTopics] = [movesOf(settings, clusters), classicOf(settings, clusters)];
  return { clusters, ...detached({ defaults, topics, moves, classicTopics }), policies: new Map() };
}

function classicOf({ classicTopics: given = {} }: SupervisorSettings, clusters: Clusters): Selection['classicTopics'] {
  if (!isRecord(given)) refuse(`classicTopics is ${show(given)}: must map names or patterns to settings`);
  const entries = new Map(Object.entries(given).map(([entry, own]) => [entry, present(entry, own)]));
  for (const [entry, { createTopics = false, onPartitionMismatch = 'stop', ...more }] of entries) {
    const { subscriptions = [], audit = false, active, ...others } = more;
    for (const name of Object.keys(others)) refuse(`${entry}: a classic topic has no setting ${show(name)}`);
    checkValue(`${entry}: createTopics`, createTopics, { kind: 'flag' });
    checkValue(`${entry}: onPartitionMismatch`, onPartitionMismatch, { kind: 'choice', choices: MISMATCH_CHOICES });
    checkValue(`${entry}: subscriptions`, subscriptions, { kind: 'subscriptions' });
    if (typeof audit !== 'boolean' && audit !== 'positions')
      refuse(`${entry}: audit is ${show(audit)}: must be true, false or positions`);
    if (active !== undefined) checkCluster(`${entry}: active`, active, clusters);
    const conflict = classicConflict(entries, entry);
    if (conflict !== undefined) refuse(`${entry}: ${conflict}`);
  }
  return entries;
}

function movesOf({ moves: given = {} }: SupervisorSettings, clusters: Clusters): Moves {
  if (!isRecord(given)) refuse(`moves is ${show(given)}: must map names or patterns to settings`);
  const moves = new Map(Object.entries(given));
  for (const [entry, settings] of moves) {
    if (!isRecord(settings)) refuse(`the move of ${entry} is ${show(settings)}: must be an object`);
    const { from, to, as = entry, partitions = 0, segments = 1, hash, ...more } = settings;
    const { accept = [], copyAttributes = false, rate = {}, ...others } = more;
    for (const name of Object.keys(others)) refuse(`${entry}: a move has no setting ${show(name)}`);
    const source = checkCluster(entry, from, clusters);
    checkCluster(entry, to, clusters);
    if (!source.openMove) refuse(`${entry}: cluster ${from} has no \`openMove\``);
    if (isPattern(entry) && !source.listTopics) refuse(`${entry}: a pattern needs a cluster with \`listTopics\``);
    if (typeof as !== 'string' || as === '') refuse(`${entry}: as is ${show(as)}: must be the name of a topic`);
    checkInteger(`${entry}: partitions`, partitions, 0, MAX_MOVE_SEGMENTS);
    checkInteger(`${entry}: segments`, segments, 1, MAX_MOVE_SEGMENTS);
    if (hash !== undefined && !PARTITION_HASHES.includes(hash)) {
      refuse(`${entry}: hash is ${show(hash)}: must be ${PARTITION_HASHES.join(' or ')}`);
    }
    if (!Array.isArray(accept) || !accept.every(isAcceptance)) {
      refuse(`${entry}: accept is ${show(accept)}: must be a list of ${ACCEPTANCES}`);
    }
    if (typeof copyAttributes !== 'boolean') {
      refuse(`${entry}: copyAttributes is ${show(copyAttributes)}: must be true or false`);
    }
    checkRate(rate);
  }
  for (const entry of moves.keys()) {
    const conflict = moveConflict(moves, entry);
    if (conflict !== undefined) refuse(`${entry}: ${conflict}`);
  }
  return moves;
}

/** Leaves out the settings that are undefined, so that they do not hide the defaults. */
function present<Settings extends object>(entry: string, own: Settings): Settings {
  if (!isRecord(own)) refuse(`the settings of ${entry} are ${show(own)}: must be an object`);
  return Object.fromEntries(Object.entries(own).filter(([, value]) => value !== undefined)) as Settings;
}

function checkSettings(entry: string, settings: GivenSettings, clusters: Clusters): void {
  const rows = new Map(Object.entries<SettingRow>(TOPIC_SETTINGS));
  for (const [name, value] of Object.entries(settings)) {
    const row =
      rows.get(name) ?? refuse(`${entry}: there is no setting ${show(name)}: use ${[...rows.keys()].join(', ')}`);
    if (value !== undefined) checkValue(`${entry}: ${name}`, value, row.values);
  }
  if (settings.active !== undefined) checkCluster(`${entry}: active`, settings.active, clusters);
  checkDirections(entry, settings, clusters);
}

function checkValue(name: string, value: unknown, values: SettingValues): void {
  const demand = (holds: boolean, rule: string) => holds || refuse(`${name} is ${show(value)}: must be ${rule}`);
  if (values.kind === 'flag') demand(typeof value === 'boolean', 'true or false');
  if (values.kind === 'choice')
    demand(
      values.choices.some((one) => one === value),
      values.choices.join(' or '),
    );
  if (values.kind === 'seconds') checkInteger(name, value, values.least, values.most);
  if (values.kind === 'bytes') checkInteger(name, value, 1);
  if (values.kind === 'subscriptions') demand(Array.isArray(value), 'a list of names');
  if (values.kind === 'rate') checkRate(value as Rate);
}

function checkDirections(
  entry: string,
  { directions, createTopics, subscriptions }: GivenSettings,
  clusters: Clusters,
): void {
  if (directions === 'policy') {
    if ([...clusters.values()].some(({ readPolicies }) => readPolicies)) return;
    refuse(`${entry}: directions is "policy", and no cluster has \`readPolicies\``);
  }
  const isPair = (pair: unknown) => Array.isArray(pair) && pair.length === 2;
  if (!Array.isArray(directions) || !directions.every(isPair)) {
    refuse(`${entry}: directions is ${show(directions)}: must be "policy" or a list of [from, to]`);
  }
  for (const [from, to] of directions) {
    if (from === to) refuse(`${entry}: cluster ${show(from)} cannot replicate to itself`);
    for (const name of [from, to]) {
      const cluster = checkCluster(entry, name, clusters);
      if (subscriptions.length > 0 && !cluster.subscriptions)
        refuse(`${entry}: subscriptions are listed, and cluster ${name} has no \`subscriptions\``);
      if (createTopics && !cluster.topicAdmin)
        refuse(`${entry}: createTopics is true, and cluster ${name} has no \`topicAdmin\``);
    }
  }
}

export function checkCluster(entry: string, name: string, clusters: Clusters): SupervisedCluster {
  return (
    clusters.get(name) ?? refuse(`${entry}: there is no cluster ${show(name)}: use ${[...clusters.keys()].join(', ')}`)
  );
}

function checkRate(rate: Rate): void {
  if (!isRecord(rate)) refuse(`rate is ${show(rate)}: must be an object`);
  new RateLimit(rate, 0);
}

function refuse(message: string): never {
  throw new IsthmusError('invalidArgument', message);
}

export function checkSleep(sleepAfterMs: number | undefined, clusters: readonly SupervisedCluster[]): void {
  if (sleepAfterMs === undefined) return;
  checkInteger('sleepAfterMs', sleepAfterMs, 0);
  for (const { name, watchIdle, isRemote, sharesSegments, meetProcesses } of clusters) {
    if (watchIdle === undefined && !isRemote)
      throw new IsthmusError('invalidArgument', `sleepAfterMs: the cluster ${show(name)} needs watchIdle or isRemote`);
    if (sharesSegments && meetProcesses === undefined)
      throw new IsthmusError(
        'invalidArgument',
        `sleepAfterMs: the cluster ${show(name)} must not have sharesSegments, unless it is one of Pulsar`,
      );
  }
}
