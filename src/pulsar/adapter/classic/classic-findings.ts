/** Decides what the policies and subscriptions of a classic topic mean for `verify`, the audit, syncing and `switch`. */
import { placeText, unselectedConditions } from '../../../supervisor/core/health/index.js';
import { type ClassicTopicSettings, coverOf } from '../../../supervisor/core/selection/index.js';
import { isKeptByPulsar, keeperOf, replicatedSubscriptionText } from '../../../supervisor/core/subscriptions/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import type { Site } from './classic-sites.js';

export interface ClassicFacts {
  readonly topic: string;
  readonly settings: ClassicTopicSettings;
  /** True if the configuration has its name, and not only a pattern. */
  readonly isNamed: boolean;
  /** The clusters that have the topic. */
  readonly sites: readonly Site[];
  /** The names of all clusters in the configuration. */
  readonly configured: readonly string[];
  readonly subscriptionPrefix: string;
}

type Note = Omit<PlacedFinding, 'where' | 'place'>;

const note =
  (severity: Note['severity'], code: Note['code']) =>
  (what: string, remedy: string): Note => ({ severity, code, what, remedy });
const blocks = note('fault', 'policyBlocks');
const limits = note('advice', 'policyLimits');
const risk = note('advice', 'failoverAtRisk');

/** A switch and syncing use two readers of a partition at once, and `verify` one. */
const READERS = 2;
/** The follower knows only the expiry of the namespace. Without one, it connects to an idle subscription this often. */
const TOUCH_MINUTES = 10;

export function isObserved({ audit, subscriptions = [] }: ClassicTopicSettings): boolean {
  return Boolean(audit) || subscriptions.length > 0;
}

/** The clusters to which a site replicates the topic; undefined if that is unknown. */
export function destinationsOf({ cluster, rules, use }: Site): readonly string[] | undefined {
  const listed = rules?.replicationClusters;
  return typeof listed === 'object' ? listed.filter((name) => name !== cluster) : use?.replicators;
}

export function classicFindings(facts: ClassicFacts): readonly PlacedFinding[] {
  const { topic, sites, settings, configured } = facts;
  const at = (place: PlacedFinding['place'], notes: Iterable<Note>) =>
    Array.from(notes, (one) => ({ ...one, place, where: placeText(place) }));
  const misnamed = sites.flatMap((site) => at({ cluster: site.cluster }, wrongName(site)));
  if (misnamed.length > 0) return misnamed;
  const sources = sites.filter((site) => destinationsOf(site)?.some((name) => configured.includes(name)));
  if (sources.length === 0) return at({ topic }, [unreplicated(facts)]);
  const ofSites = sites.flatMap((site) => {
    const notes = [
      ...readerNotes(site, facts),
      ...(isObserved(settings) ? [...timeToLiveNotes(site, sources), ...expiryNotes(site, settings)] : []),
      ...roleNotes(site, facts),
      ...unselectedNotes(site, facts),
    ];
    return at({ topic, cluster: site.cluster }, notes);
  });
  return [
    ...ofSites,
    ...at({ topic }, [
      ...retentionNotes(facts, sources),
      ...activeNotes(facts, sources),
      ...stopNotes(facts),
      ...drillNotes(facts),
      ...partnerNotes(facts),
    ]),
  ];
}

function* wrongName({ cluster, rules }: Site): Iterable<Note> {
  const listed = rules?.replicationClusters;
  if (typeof listed !== 'object' || listed.length === 0 || listed.includes(cluster)) return;
  yield note('fault', 'directionMissing')(
    `its replication policies lack this name, and have ${listed.join(', ')}`,
    'give the cluster the same name in the configuration as in Pulsar',
  );
}

/** A pattern may select local topics too. */
function unreplicated({ sites, settings, isNamed }: ClassicFacts): Note {
  const others = [...new Set(sites.flatMap((site) => destinationsOf(site) ?? []))];
  const missing = note(isObserved(settings) && (isNamed || others.length > 0) ? 'fault' : 'advice', 'directionMissing');
  return others.length > 0
    ? missing(
        `Pulsar replicates it only to ${others.join(', ')}`,
        'give the configuration these clusters, under the same names',
      )
    : missing(
        'Pulsar does not replicate it',
        'add the other cluster to its replication clusters, unless it is meant to be local',
      );
}

function* readerNotes(site: Site, facts: ClassicFacts): Iterable<Note> {
  const notes = [...policyNotes(site, facts)];
  yield* notes;
  const refusal = site.use?.refusal;
  if (refusal === undefined || notes.some(({ severity }) => severity === 'fault')) return;
  yield blocks(
    `the brokers refuse a reader of isthmus: ${refusal}`,
    /prefixed/.test(refusal)
      ? 'set subscriptionPrefix to the name of the role, as subscriptionAuthMode demands'
      : 'grant the permission or change the policy that they name',
  );
}

function* policyNotes(
  { cluster, rules, use }: Site,
  { settings, sites, subscriptionPrefix }: ClassicFacts,
): Iterable<Note> {
  if (rules === undefined) return;
  if (!rules.allowsExclusive)
    yield blocks(
      'exclusive subscriptions are disabled, so isthmus cannot read it',
      'add Exclusive to subscriptionTypesEnabled',
    );
  if (rules.entryFilters !== '')
    yield limits(
      `the entry filters ${rules.entryFilters} can hide entries from isthmus`,
      `let them pass all entries to the subscriptions that begin with ${subscriptionPrefix}`,
    );
  const keepers = (settings.audit ? sites : []).flatMap((site) =>
    (destinationsOf(site) ?? []).flatMap((to) => {
      if (to === cluster) return `from-${site.cluster}`;
      return site.cluster === cluster && sites.some((other) => other.cluster === to) ? `to-${to}` : [];
    }),
  );
  if (
    !rules.createsSubscriptions &&
    keepers.some((name) => !use?.subscriptions.has(`${subscriptionPrefix}.audit.${name}`))
  )
    yield blocks(
      'consumers may not create subscriptions, so the audit cannot create its own',
      'allow autoSubscriptionCreation until the audit has begun',
    );
  const mirrors =
    settings.subscriptions?.filter(
      (name) => !use?.subscriptions.has(name) && sites.some((site) => site.use?.subscriptions.has(name)),
    ) ?? [];
  const kinds = [
    ['consumers', 'maxConsumersPerTopic', READERS + keepers.length],
    ['subscriptions', 'maxSubscriptionsPerTopic', READERS + 2 * keepers.length + mirrors.length],
  ] as const;
  for (const [kind, policy, own] of kinds) {
    const limit = rules[policy];
    if (limit === 'unknown' || limit === 0) continue;
    const needed = own + (use?.taken[kind] ?? 0);
    const what = `${policy} is ${limit}, and isthmus needs ${own} of these ${kind} on each partition`;
    yield limit < needed
      ? blocks(what, `raise it to ${needed}, plus the ${kind} that applications will add`)
      : limits(what, 'leave them free');
  }
}

const KEEP_MESSAGES =
  'to verify and repair, set a retention on both clusters that outlasts the time between two comparisons. Or set audit: positions under classicTopics, and keep isthmus run running';

export function isRetentionAdvice({ remedy }: PlacedFinding): boolean {
  return remedy === KEEP_MESSAGES;
}

/** Without the audit, a comparison needs both clusters to keep the messages that are acknowledged. */
function* retentionNotes({ settings, sites }: ClassicFacts, sources: readonly Site[]): Iterable<Note> {
  if (settings.audit) return;
  const ends = sites.filter(
    (site) => sources.includes(site) || sources.some((source) => destinationsOf(source)?.includes(site.cluster)),
  );
  const having = (answer: false | 'unknown') =>
    ends.flatMap(({ cluster, rules }) => ((rules?.hasRetention ?? 'unknown') === answer ? cluster : [])).join(' and ');
  const [lacking, unknown] = [having(false), having('unknown')];
  const blind = 'verify cannot tell whether messages were lost once they are acknowledged and deleted';
  if (lacking !== '') yield limits(`it has no audit, and no retention on ${lacking}, so ${blind}`, KEEP_MESSAGES);
  else if (unknown !== '')
    yield limits(
      `it has no audit, and its retention on ${unknown} cannot be read. Without one, ${blind}`,
      KEEP_MESSAGES,
    );
}

function* timeToLiveNotes(site: Site, sources: readonly Site[]): Iterable<Note> {
  const seconds = site.rules?.messageTtlSeconds;
  if (typeof seconds === 'number' && seconds > 0 && sources.includes(site))
    yield limits(`messages expire after ${seconds} s`, "Pulsar's replicator drops them if it stands still for longer");
}

function* expiryNotes({ rules }: Site, { subscriptions = [] }: ClassicTopicSettings): Iterable<Note> {
  const minutes = rules?.subscriptionExpirationMinutes;
  if (rules === undefined || typeof minutes !== 'number' || minutes === 0) return;
  const what = `unused subscriptions expire after ${minutes} min`;
  if (subscriptions.length > 0 && minutes !== rules.namespaceExpiryMinutes && minutes <= TOUCH_MINUTES) {
    yield risk(
      `by its own policy, ${what}, so an idle standby can lose its subscription while isthmus runs`,
      `set that expiry on the namespace instead, or raise it above ${TOUCH_MINUTES} min`,
    );
  }
  const loser = subscriptions.length > 0 ? 'a standby loses its subscription' : 'the audit loses its subscriptions';
  yield limits(what, `if isthmus is down for longer, ${loser}, and the messages that nothing else keeps`);
}

function* roleNotes({ use }: Site, { sites, configured }: ClassicFacts): Iterable<Note> {
  for (const [name, { mirrorOf }] of use?.subscriptions ?? []) {
    if (mirrorOf !== undefined && !configured.includes(mirrorOf))
      yield risk(
        `${name} is a mirror of ${mirrorOf}, which is not in the configuration, so it gets no acknowledgements`,
        'run isthmus resync from the cluster of its consumers',
      );
    if (sites.find(({ cluster }) => cluster === mirrorOf)?.use?.subscriptions.has(name) !== false) continue;
    yield risk(
      `${name} is the mirror of a subscription that ${mirrorOf} no longer has, so its backlog grows`,
      'delete it here too, unless its consumers will come back',
    );
  }
}

/** `check` reads neither the running processes nor the ledgers, so it never takes a mirror for unused. */
function* unselectedNotes({ cluster: to, use }: Site, { topic, settings, sites }: ClassicFacts): Iterable<Note> {
  if (use === undefined) return;
  const installation = { stateNamespace: use.stateNamespace ?? '', selects: false, processes: new Map() };
  for (const [subscription, { mirrorOf: from, isCreated = false, claim = {} }] of use.subscriptions) {
    if (from === undefined || coverOf(settings.subscriptions, subscription) === 'listed') continue;
    const original = sites.find(({ cluster }) => cluster === from)?.use?.subscriptions.get(subscription);
    const isOfPulsar = isKeptByPulsar({
      isReplicated: original?.isReplicated === true,
      sendsBack: use.replicators.includes(from),
    });
    const signs = { isCreated, keeper: keeperOf(claim, installation, isOfPulsar), isUnused: 'unknown' } as const;
    const standby = { ...signs, place: { topic, from, to, subscription }, isScalable: false, isMirror: true };
    for (const { code, cause, remedy, command } of unselectedConditions(standby))
      yield { ...note('advice', code)(cause, remedy), ...(command && { command }) };
  }
}

function* partnerNotes({ settings, sites, configured }: ClassicFacts): Iterable<Note> {
  const partners = new Set(sites.flatMap((site) => destinationsOf(site) ?? []));
  const unknown = [...partners].filter((name) => !configured.includes(name)).sort();
  if (unknown.length === 0 || !settings.subscriptions?.length) return;
  yield risk(
    `Pulsar also replicates it with ${unknown.join(', ')}, which the configuration lacks. A mirror gives up no message from there, so it can fill a backlog quota`,
    'give the configuration all clusters of the topic',
  );
}

function* activeNotes(
  { settings: { active, subscriptions = [] }, sites }: ClassicFacts,
  sources: readonly Site[],
): Iterable<Note> {
  if (active !== undefined && subscriptions.length > 0 && sources.every(({ cluster }) => cluster !== active))
    yield risk(
      `Pulsar does not replicate it from the active cluster ${active}, so a failover would miss what is published there`,
      `add the standby to its replication clusters on ${active}, or correct active`,
    );
  const named = sites.find(({ cluster }) => cluster === active)?.use;
  for (const name of subscriptions.filter((one) => named?.subscriptions.has(one) === false)) {
    const other = sites.find(({ use }) => use?.subscriptions.has(name) && !use.subscriptions.get(name)?.isSynced);
    if (other !== undefined)
      yield risk(
        `${name} exists on ${other.cluster}, but not on the active cluster ${active}`,
        'set active to the cluster of its consumers',
      );
  }
}

function* stopNotes({ settings: { subscriptions = [] }, sites }: ClassicFacts): Iterable<Note> {
  for (const name of subscriptions) {
    const where = (fact: 'isConsumed' | 'isStopped') =>
      sites.flatMap(({ cluster, use }) => (use?.subscriptions.get(name)?.[fact] ? cluster : []));
    const [consumed, stopped] = [where('isConsumed'), where('isStopped')];
    if (consumed.length > 1)
      yield note('fault', 'syncingStopped')(
        `consumers of ${name} acknowledge on ${consumed.join(' and on ')}, so it cannot be synced`,
        'if each region needs every message, take it out of subscriptions. Otherwise stop those on the standby',
      );
    else if (stopped.length > 0)
      yield note('advice', 'syncingStopped')(
        `the syncing of ${name} has stopped on ${stopped.join(' and on ')}`,
        'run isthmus switch if the consumers have moved, and otherwise isthmus resync',
      );
  }
}

function* drillNotes({ settings: { subscriptions = [] }, sites }: ClassicFacts): Iterable<Note> {
  for (const name of subscriptions) {
    const { cause, remedy } = replicatedSubscriptionText(name);
    if (sites.some(({ use }) => use?.subscriptions.get(name)?.isReplicated))
      yield note('advice', 'subscriptionReplicated')(cause, remedy);
  }
}
