/** The categories of the reference. */

const words = (text) => text.split(' ');

/** The names with which a reader of each entry point begins, in the order in which the reference shows them. */
export const MAIN = {
  'isthmus/join-lattice': words('joinShapes isAtLeastAsFine Shape'),
  'isthmus/fit-checks': words('checkFit choosePath Path restamp'),
  'isthmus/re-batcher': words('planParts rebatch Part'),
  'isthmus/dedup-keys': words('producerKey SourcePosition DedupWindow'),
  'isthmus/merge-rule': words('nextShape ColdMarks'),
  'isthmus/replication': words(
    'replicateCluster ClusterStore ClusterReplication createReceiver nextPosition MemoryBroker',
  ),
  'isthmus/send-queue': words('replicateTopic describeSegments copiesBySegment admitCopies inheritedWindows SendQueue'),
  'isthmus/forwarding': words('forwardTopic admitSpans forwardLog admitSpan createForwarder admitOffer inheritWindows'),
  isthmus: words('createSupervisor Supervisor BrokerStorage createReplicator createLayoutController IsthmusError'),
  'isthmus/core': words('createLayout writeEntry readEntry hashKey SegmentReplicator'),
  'isthmus/adapters/storage': words('openBroker Broker BrokerTopic Producer Consumer'),
  'isthmus/adapters/http': words('createHttpCluster createHttpExchangeHandler nodeListener'),
  'isthmus/adapters/kafka': words('openKafkaTopic KafkaTopic KafkaRecord'),
  'isthmus/adapters/lmdb': words('lmdbStorage'),
  'isthmus/adapters/memory': words('memoryStorage MemoryTopic'),
  'isthmus/adapters/postgres': words('openPostgresDestination openPostgresStorage'),
  'isthmus/adapters/pulsar': words('pulsarCluster PulsarClusterOptions oauth2Token'),
  'isthmus/testing': words(
    'testBroker testJoinLattice testFitChecks testReBatcher testDedupKeys testMergeRule testBrokerStorage',
  ),
  'isthmus/simulator': words('testHost'),
  'isthmus/https-sender': words('createHttpsSender HttpsSender HttpsSenderOptions'),
  'isthmus/https-sender/testing': words('startFakeTarget FakeTarget'),
};

/** The categories in their order, each with the files under `src` or `src/supervisor` that declare its names. The first match counts. */
const BY_FILE = [
  ['Supervisor', /^(runtime\/supervisor|core\/selection|ports\/supervised)/],
  ['Replicator', /^runtime\/(replicator|segment|shared-limit)/],
  [
    'Layout controller',
    /^(replication\/(layout-controller\/(?!ports)|convergence)|modules\/merge-rule\/(?!split-tree))/,
  ],
  ['Switching consumers', /^(runtime\/subscriptions|core\/subscriptions|ports\/.*(subscription|failover))/],
  ['Moving topics', /^(runtime|ports)\/cutover/],
  ['Verifying', /^(runtime\/audit|ports\/audit|core\/comparison)/],
  ['Creating topics', /^(runtime\/(topic-creator|cluster-admin)|ports\/topic-admin|core\/topic-creation)/],
  ['Status, problems and metrics', /^(runtime\/(metrics|topic-status)|core\/health|modules\/errors|platform\/meter)/],
  [
    'Ports',
    /^(ports|replication\/layout-controller\/ports|platform\/(clock|ports)|core\/replication\/(remote-values|evidence))/,
  ],
  ['Layouts', /^(replication\/layout-changes|modules\/(layout|join-lattice|merge-rule))/],
  ['Entries and codecs', /^(modules\/entry|platform\/codecs)/],
  ['Hashes and ranges', /^modules\/ring/],
  ['Routing', /^(core\/routing|modules\/(fit-checks|re-batcher))/],
  ['Duplicates', /^modules\/dedup-keys/],
  ['Replication of one segment', /^(core\/replication|modules\/rate-limit)/],
  ['Source and destination', /^pulsar\/adapter\/(source|remote|schema|requests|layout|subscriptions)/],
  ['State and leadership', /^pulsar\/adapter\/(state|leader)/],
  ['Admin REST', /^pulsar\/adapter\/admin/],
  ['Connections', /^pulsar\/adapter\/(protocol|cluster|oauth2)/],
  ['Laws of the pure modules', /^testing\/laws/],
  ['Acceptance suites', /^(https-sender\/testing|testing\/(.*suite|steps|remote-lane))/],
  ['Virtual time and network', /^testing\/(virtual-clock|lossy-network)/],
  ['Generators', /^testing/],
  ['Sender', /^https-sender\/(runtime|machine|address-filter)/],
  ['Ports and store of the sender', /^https-sender\/(ports|store)/],
  ['Credentials', /^https-sender\/credentials/],
];

const [FIRST, LAST] = ['Start here', 'Other names'];

export const ORDER = [FIRST, ...BY_FILE.map(([title]) => title), LAST];

/** Only these entry points have so many names that they need more than the first and the last category. */
const LARGE = /^isthmus(\/(core|adapters\/pulsar|testing|https-sender.*))?$/;

export function categoryOf(entryPoint, name, file) {
  if (MAIN[entryPoint]?.includes(name)) return FIRST;
  const path = file.replace(/^supervisor\//, '');
  return (LARGE.test(entryPoint) ? BY_FILE.find(([, files]) => files.test(path))?.[0] : undefined) ?? LAST;
}
