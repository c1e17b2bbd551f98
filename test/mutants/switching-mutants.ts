/** Deliberate errors in the code that moves consumers. The simulated consumers must notice each of them. */

const TRACKER = 'supervisor/core/subscriptions/failover/standby-tracker.ts';
const HISTORY = 'supervisor/core/subscriptions/history.ts';

const CHANGES = [
  {
    what: 'a small backlog counts as proof although several consumers share the segment',
    file: TRACKER,
    from: 'if (!this.isCumulativeSince(segmentId, segment, candidate)) return false;',
    to: '',
  },
  {
    what: 'a segment that lacks the subscription counts as consumed',
    file: TRACKER,
    from: '(this.provenIn.get(segmentId) ?? 0) >= number',
    to: '!observed.has(segmentId) || (this.provenIn.get(segmentId) ?? 0) >= number',
  },
  {
    what: 'the announced repeats count entries instead of messages',
    file: 'supervisor/runtime/subscriptions/failover/counter.ts',
    from: 'this.messages += countMessages(bytes);',
    to: 'this.messages++;',
  },
  {
    what: 'one surviving part of a batch makes the whole batch count as found',
    file: 'supervisor/core/subscriptions/switch/unacknowledged.ts',
    from: "if (found === 'all') continue;",
    to: 'if (found !== undefined) continue;',
  },
  {
    what: 'entries that were lost before they were replicated count as received',
    file: 'supervisor/core/subscriptions/arrivals.ts',
    from: 'return incompleteUpTo === undefined ? skipped :',
    to: 'return true ? skipped :',
  },
  {
    what: 'a failover acknowledges messages that never reached the lost cluster',
    file: 'supervisor/runtime/subscriptions/failover/failover.ts',
    from: 'hasArrived(source, standby.arrivals, entry, origin)',
    to: 'true',
  },
  {
    what: 'a switch waits for the cursor to pass the markers at the end of a segment',
    file: 'supervisor/runtime/subscriptions/arrival.ts',
    from: 'return this.awaited === undefined;',
    to: 'return false;',
  },
  {
    what: 'the messages of a deleted topic count as stored on its cluster',
    file: HISTORY,
    from: '...publishedBefore(beginningOf(history)), ',
    to: '',
  },
];

/** Errors that only a restore shows, or a cluster that stores its own cursors. The simulator of switches has neither. */
const HISTORY_CHANGES = [
  {
    what: 'copies after the cursor of a restored storage count as stored there',
    file: HISTORY,
    from: 'if (!ledgerIsSegment) return omissions;',
    to: 'return omissions;',
  },
  {
    what: 'copies that were sent to a deleted topic count as stored in the new one',
    file: HISTORY,
    from: 'return earlier.length === 0 ? []',
    to: 'return true ? []',
  },
  {
    what: 'copies that a restored cluster has lost count as stored until a replicator notices',
    file: 'supervisor/runtime/subscriptions/history.ts',
    from: 'hasReached(result.watermark, copy.position)',
    to: 'true',
  },
  {
    what: 'the messages that a third cluster has forgotten count as sent',
    file: 'supervisor/runtime/subscriptions/history.ts',
    from: '...outsideOf(third), ',
    to: '',
  },
  {
    what: 'a follower does not notice that other entries have the positions that it has counted',
    file: 'supervisor/runtime/subscriptions/failover/counter.ts',
    from: 'witness && (await entryOn',
    to: 'undefined && (await entryOn',
  },
];

/** Errors in what the adapter for Pulsar reports. The simulator does not run that adapter. */
const ADAPTER_CHANGES = [
  {
    what: 'consumers of every type count as acknowledging in order',
    file: 'pulsar/adapter/subscriptions/observe.ts',
    from: "if (type === 'Exclusive') return",
    to: 'if (true) return',
  },
  {
    what: 'a planned switch does not read the segments that lack the subscription',
    file: 'pulsar/adapter/subscriptions/locked.ts',
    from: 'this.uncovered.set(segmentId, topic);',
    to: ';',
  },
];

const ROLES = 'supervisor/core/subscriptions/cluster-roles.ts';

/** Errors in how the rule of syncing gets its facts, and in who obeys it. */
const ROLE_CHANGES = [
  {
    what: 'a standby that is no mirror is advanced',
    file: 'supervisor/runtime/subscriptions/failover/follower-session.ts',
    from: 'if (!followed.watch.allows.advance) return;',
    to: '',
    title: 'regions that both consume',
  },
  {
    what: 'a stop is not stored',
    file: ROLES,
    from: ', ...used.map(({ cluster }) => cluster)',
    to: '',
    test: 'supervisor/core/subscriptions/cluster-roles.test.ts',
  },
  {
    what: 'the setting active overrules a stored role',
    file: 'supervisor/runtime/subscriptions/failover/role-watch.ts',
    from: 'stored: before.active,',
    to: 'stored: setting ?? before.active,',
    title: 'no setting is stronger',
  },
  {
    what: 'the acknowledgements on a mirror while no follower runs are excused',
    file: ROLES,
    from: 'last === (baseline ?? last)',
    to: 'last === (before ?? last)',
    title: 'while no follower runs',
  },
  {
    what: 'a resync does not rewind the standby',
    file: 'supervisor/runtime/subscriptions/failover/resync.ts',
    from: 'await to.roles?.rewind(subscription);',
    to: '',
    title: 'a resync ends it',
  },
];

export const SWITCHING_MUTANTS = [
  ...ROLE_CHANGES.map((change) => ({ ...change, test: change.test ?? 'supervisor/adapters/storage/standby.test.ts' })),
  {
    what: 'the creation time of a topic is forgotten with its first segment',
    file: 'supervisor/runtime/replicator/deleted-segments.ts',
    from: 'id !== 0 && ',
    to: '',
    test: 'supervisor/runtime/replicator/omissions.test.ts',
  },
  {
    what: 'a switch does not wait for a replication that has not started',
    file: 'supervisor/runtime/subscriptions/arrival.ts',
    from: 'if (end === undefined || record?.drained',
    to: 'if (end === undefined || records.size === 0 || record?.drained',
    test: 'supervisor/runtime/subscriptions/arrival.test.ts',
  },
  {
    what: 'the holes that earlier consumers left are ignored when an ordered consumer takes over',
    file: TRACKER,
    from: ' && known.since <= number',
    to: '',
    test: 'supervisor/core/subscriptions/standby-tracker.test.ts',
  },
  {
    what: 'a segment that was deleted unread counts as consumed',
    file: TRACKER,
    from: 'return segments.size < nextSegmentId &&',
    to: 'return false &&',
    test: 'supervisor/core/subscriptions/standby-tracker.test.ts',
  },
  {
    what: 'consumers that once acknowledged in order are assumed to do so for ever',
    file: TRACKER,
    from: 'known.id === cumulativeConsumer && ',
    to: '',
    test: 'supervisor/core/subscriptions/standby-tracker.test.ts',
  },
  ...CHANGES.map((change) => ({ ...change, test: 'testing/simulator/switching.heavy.test.ts' })),
  ...HISTORY_CHANGES.map((change) => ({ ...change, test: 'supervisor/adapters/storage/switch-history.test.ts' })),
  ...ADAPTER_CHANGES.map((change) => ({
    ...change,
    test: 'pulsar/adapter/subscriptions/subscription-cluster.test.ts',
  })),
];
