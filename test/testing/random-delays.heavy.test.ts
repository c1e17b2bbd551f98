/** No suite may fail a correct host because of the order or the duration of its calls. */
import { MemoryPeers, memoryStorage } from 'isthmus/adapters/memory';
import { testHost } from 'isthmus/simulator';
import * as suites from 'isthmus/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../src/platform/index.js';
import { OrderStore } from '../support/forwarding-store.js';
import { furtherMembers, supervisedBroker } from '../support/full-cluster.js';
import { leakyHost } from '../support/leaky-host.js';
import {
  auditedInMemory,
  copySetup,
  cursorSetup,
  heldSubscriptionSetup,
  newTopic,
  remoteSetup,
  sourceSetup,
} from '../support/memory-suites.js';
import { moveBetweenBrokers } from '../support/move-between-brokers.js';
import { planningHost } from '../support/planning-host.js';
import { Pool } from '../support/pool.js';
import { logSetup, RIGHT_VARIANTS } from '../support/source-log.js';
import { intercepted, testPortsOn } from '../support/storage.js';
import { topicSetup } from '../support/topic-store.js';
import { verdictOf } from '../support/verdict.js';
import { inMemory as translatorSetup } from './schema-translators.js';
import { inMemory as adminSetup } from './topic-admins.js';

const RUNS = 100;
/** A run mostly waits, so several share the process. */
const RUNS_AT_ONCE = 10;
/** The histories in one run of `testHost`. Each run has other seeds. */
const HISTORIES = 3;

type Delayed = <Setup extends object>(setup: Setup) => Setup;
type Suite = (delayed: Delayed, test: suites.RegisterTest, run: number) => void;

const cutOf = (run: number): number | number[] => (run % 4 === 0 ? 3 : [0x8000]);

function storageSetup(): suites.BrokerStorageSetup {
  const shared = memoryStorage();
  return { ...intercepted(shared), reopen: () => shared };
}

function layoutSetup(run: number): suites.LayoutHostSetup {
  const topic = newTopic();
  const reopen = () => (run % 4 === 0 ? planningHost(topic) : topic.layoutHost());
  return { host: reopen(), reopen };
}

function channelSetup(...[peer]: Parameters<suites.PeerChannelFactory>): suites.PeerChannelSetup {
  const peers = new MemoryPeers();
  peers.connect('b', peer);
  return { channel: peers.channel('a'), setReachable: (is) => (is ? peers.connect('b', peer) : peers.disconnect('b')) };
}

function loadSetup(): suites.LoadSourceSetup {
  const counts = new Map<string, number>();
  const load = { msgRateIn: 1, bytesRateIn: 1, msgRateOut: 0, bytesRateOut: 0, changedAtMs: 1 };
  const read = async () => ({ loads: new Map([[0, load]]), consumers: Math.max(0, ...counts.values()) });
  return { source: { read }, segmentIds: [0], connect: (name, count) => void counts.set(name, count) };
}

const SUITES: Readonly<Record<string, Suite>> = {
  testSourceLog: (delayed, test, run) =>
    suites.testSourceLog(() => logSetup(RIGHT_VARIANTS[run % RIGHT_VARIANTS.length]).then(delayed), test),
  'testSpanStore with storeSpan': (delayed, test, run) =>
    suites.testSpanStore(() => delayed(new OrderStore(cutOf(run)).setup()), test),
  'testSpanStore with storeSpans': (delayed, test, run) =>
    suites.testSpanStore(() => delayed(topicSetup(cutOf(run))), test),
  testForwardingStore: (delayed, test, run) =>
    suites.testForwardingStore(() => delayed(new OrderStore(cutOf(run)).setup()), test),
  testEntrySource: (delayed, test) => suites.testEntrySource(() => delayed(sourceSetup()), test),
  testCursorStore: (delayed, test) => suites.testCursorStore(() => delayed(cursorSetup()), test),
  testCopyStore: (delayed, test) => suites.testCopyStore(() => delayed(copySetup()), test),
  testLayoutStore: (delayed, test, run) => suites.testLayoutStore(() => delayed(layoutSetup(run)), test),
  testSegmentHost: (delayed, test, run) => suites.testSegmentHost(() => delayed(layoutSetup(run)), test),
  testRemoteTopic(delayed, test, run) {
    const options = { dedup: run % 2 === 0 ? 'window' : 'readBack', failStop: run % 4 < 2 } as const;
    suites.testRemoteTopic(() => delayed(remoteSetup(options)), test);
  },
  testBrokerStorage: (delayed, test) => suites.testBrokerStorage(() => delayed(storageSetup()), test),
  // Only this host of the ports has `intercept`, so only here do their races run.
  'each suite of the ports of a storage': (delayed, test) => testPortsOn(() => delayed(storageSetup()), test),
  testLockedSubscription: (delayed, test) =>
    suites.testLockedSubscription(() => delayed(heldSubscriptionSetup()), test),
  testAuditedTopic: (delayed, test) => suites.testAuditedTopic(() => delayed(auditedInMemory()), test),
  testPeerChannel: (delayed, test) => suites.testPeerChannel((peer) => delayed(channelSetup(peer)), test),
  testTopicAdmin: (delayed, test) =>
    suites.testTopicAdmin(() => {
      const setup = adminSetup();
      return { ...setup, ...delayed({ admin: setup.admin }) };
    }, test),
  testSchemaTranslator: (delayed, test) => suites.testSchemaTranslator(() => delayed(translatorSetup()), test),
  testLoadSource: (delayed, test) => suites.testLoadSource(() => delayed(loadSetup()), test),
  testClock: (delayed, test) => suites.testClock(() => delayed({ clock: systemClock }), test),
  testSupervisedCluster: (delayed, test) =>
    suites.testSupervisedCluster(() => supervisedBroker(furtherMembers()).then(delayed), test),
  testCutoverPorts: (delayed, test) => suites.testCutoverPorts(() => moveBetweenBrokers().then(delayed), test),
  testHost(delayed, test, run) {
    const seeds = Array.from({ length: HISTORIES }, (_, i) => 1 + run * HISTORIES + i);
    testHost((cluster, segments) => delayed(leakyHost()(cluster, segments)), test, { seeds });
  },
};

it.each(Object.entries(SUITES))(
  `%s passes ${RUNS} runs on a correct host whose calls take random times`,
  { timeout: 1_800_000 },
  async (_, suite) => {
    const warn = vi.spyOn(console, 'warn').mockImplementation(() => undefined);
    onTestFinished(() => warn.mockRestore());
    const failures: string[] = [];
    async function runFrom(first: number): Promise<void> {
      for (let run = first; run < RUNS; run += RUNS_AT_ONCE) {
        const pool = new Pool(run);
        // Some of these setups shorten the patience, for tests of broken hosts. This is the default.
        const delayed: Delayed = (setup) => pool.around({ ...setup, patienceMs: 2_000 });
        const verdict = await verdictOf((test) => suite(delayed, test, run));
        if (verdict !== 'accepted') failures.push(`run ${run}: ${verdict}`);
        expect(pool.calls).toBeGreaterThan(0);
      }
    }
    await Promise.all(Array.from({ length: RUNS_AT_ONCE }, (_, first) => runFrom(first)));
    expect(failures).toEqual([]);
  },
);
