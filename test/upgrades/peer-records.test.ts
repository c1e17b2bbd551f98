/** The records of the state topic lack fields that earlier releases wrote. A peer of 0.13.0 needs none of them. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { sourceOf } from '../../scripts/package/sources.js';
import { checkOut } from '../../scripts/releases.js';
import { systemClock } from '../../src/platform/index.js';
import { type parseStored, propertiesOf } from '../../src/pulsar/adapter/classic/stored-properties.js';
import { StateTopic } from '../../src/pulsar/adapter/state/index.js';
import {
  formatSubscription,
  memberKey,
  parseSubscription,
  storeKey,
  subscriptionKey,
} from '../../src/pulsar/adapter/state/records.js';
import { pulsarSubscriptions } from '../../src/pulsar/adapter/subscriptions/index.js';
import { storeOf } from '../../src/pulsar/adapter/topic/index.js';
import {
  CLUSTER_ROLES,
  isUnusedCopy,
  joinRoles,
  NO_ROLES,
} from '../../src/supervisor/core/subscriptions/cluster-roles.js';
import { formatStandbyPosition } from '../../src/supervisor/core/subscriptions/index.js';
import { ModelBroker } from '../pulsar/adapter/model-broker.js';
import { stateWith } from './sample-state.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-peers-'));
afterAll(() => rmSync(folder, { recursive: true }));
await checkOut('be86a2d2', folder, 'src');

/** A module of 0.13.0, which runs on the packages of this repository. */
async function released<Module>(module: string): Promise<Module> {
  const path = `src/${sourceOf(folder, module)}.ts`;
  const outfile = join(folder, `${path}.mjs`);
  buildSync({
    entryPoints: [join(folder, path)],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
  });
  return import(outfile);
}
const old = {
  ...(await released<{ StateTopic: typeof StateTopic }>('pulsar/adapter/state/topic')),
  ...(await released<{ parseSubscription: typeof parseSubscription }>('pulsar/adapter/state/records')),
  ...(await released<{ CLUSTER_ROLES: typeof CLUSTER_ROLES }>('core/subscriptions/cluster-roles')),
  ...(await released<{ parseStored: typeof parseStored }>('pulsar/adapter/classic/stored-properties')),
};

const TOPIC = 'topic://public/default/orders';
const STORE = storeOf(TOPIC, 'east', 'west');
const DIRECTION = { from: 'east', to: 'west' };
const ROLES = { ...NO_ROLES, declaredAtMs: 5, active: 'east', mirrors: ['west'] };
const ENDS = new Map([[0, { ledgerId: 7n, entryId: 3n }]]);
const evidence = formatStandbyPosition({ ends: ENDS, createdAtMs: new Map([[0, 1]]), arrivals: new Map() });

/** Returns a function that opens one state topic for a process. */
function newStateTopic() {
  const topic = 'persistent://public/isthmus/state';
  const broker = new ModelBroker();
  broker.create(topic);
  return (Version: typeof StateTopic, process: string) => {
    const state = new Version({ client: broker.client(), topic, process, clock: systemClock });
    onTestFinished(() => state.close());
    return state;
  };
}

describe('release 0.13.0', () => {
  it('reads a failover record of today, which has no `ends`', async () => {
    const open = newStateTopic();
    const options = { cluster: 'west', topic: TOPIC, state: open(StateTopic, 'new') };
    await pulsarSubscriptions(options as never)
      .failoversFrom('east')
      .write('billing', { atMs: 9, repeats: 2, evidence });
    const records = await open(old.StateTopic, 'old').loadSubscriptions(STORE);
    expect(records.get('billing')).toEqual({ atMs: 9, repeats: 2, evidence });
  });

  it('reads the roles of today, which have no `moves`', () => {
    const stored = CLUSTER_ROLES.format(ROLES);
    expect(stored).not.toHaveProperty('moves');
    expect(old.CLUSTER_ROLES.parse(stored)).toEqual(ROLES);
  });

  it('reads the roles of a copied subscription, and its rewrite only keeps that from giving way', () => {
    const copied = { ...NO_ROLES, created: ['west'], copied: ['west'] };
    const rewritten = CLUSTER_ROLES.parse(
      old.CLUSTER_ROLES.format(old.CLUSTER_ROLES.parse(CLUSTER_ROLES.format(copied))),
    );
    expect([rewritten.created, isUnusedCopy(copied, 'west'), isUnusedCopy(rewritten, 'west')]).toEqual([
      ['west'],
      true,
      false,
    ]);
  });

  it('reads the role of an incomplete mirror of a classic topic as that of a mirror', () => {
    const role = { active: 'east', term: 1, mirror: { newestLedger: 7n, departed: 0 } };
    const stored = propertiesOf('west', { role: { ...role, isIncomplete: true }, marks: {}, properties: undefined });
    expect(old.parseStored('west', JSON.parse(JSON.stringify(stored))).role).toEqual(role);
  });

  it('reads the failover record of a new mirror without the time of its lack', () => {
    const record = { atMs: 5, lacking: 10, lackingUpToMs: 5 };
    const stored = JSON.parse(JSON.stringify(formatSubscription(record)));
    expect([parseSubscription(stored), old.parseSubscription(stored)]).toEqual([record, { atMs: 5, lacking: 10 }]);
  });

  it('shares cursor writes beside a process of today, whose heartbeat has no `readsShared`', async () => {
    const open = newStateTopic();
    const state = open(old.StateTopic, 'old');
    for (const one of [state, open(StateTopic, 'new')]) one.join(STORE);
    await expect.poll(() => state.membersOf(STORE)).toHaveLength(2);
    const { shared } = state.cursors(STORE);
    for (let segmentId = 0; segmentId < 100; segmentId++) shared?.offer(segmentId);
    expect(shared?.isActive()).toBe(true);
  });

  it.each([
    ['old', old.StateTopic, StateTopic],
    ['new', StateTopic, old.StateTopic],
  ])('and today agree that the %s process beside the source prepares the failover', async (_, Near, Far) => {
    const open = newStateTopic();
    // The distant process has the lower name, which would win a tie.
    const [far, near] = [open(Far, 'a'), open(Near, 'b')];
    far.join(STORE, { ...DIRECTION, nearCluster: 'west' });
    near.join(STORE, { ...DIRECTION, nearCluster: 'east' });
    for (const state of [far, near]) {
      await expect.poll(() => state.membersOf(STORE)).toHaveLength(2);
      expect(await state.followerOf(STORE, DIRECTION)).toBe('b');
    }
  });
});

describe("today's code", () => {
  const stored = (value: object) => JSON.stringify({ version: 1, ...value });

  it('reads a stored failover record that has `ends`', async () => {
    const record = stored({ atMs: 9, ends: { 0: '7:3' }, evidence });
    const state = stateWith([[subscriptionKey(storeKey(STORE), 'billing'), record]]);
    expect((await state.loadSubscriptions(STORE)).get('billing')).toEqual({ atMs: 9, evidence });
  });

  it('keeps the `moves` of a stored failover when it writes the roles again', () => {
    expect(CLUSTER_ROLES.format({ ...ROLES, moves: 1 })).toMatchObject({ moves: 1 });
  });

  it('ranks roles without `moves` below those of a stored failover', () => {
    const parse = (more: object) => CLUSTER_ROLES.parse({ declaredAtMs: 5, mirrors: [], used: [], ...more });
    expect(joinRoles(parse({ active: 'west' }), parse({ active: 'east', moves: 1 })).active).toBe('east');
  });

  it('chooses the process beside the source from heartbeats without `followsNear`', async () => {
    const heartbeat = (near: string) => stored({ groups: [storeKey(STORE)], intervalMs: 60_000, near });
    const state = stateWith([
      [memberKey('a'), heartbeat('west')],
      [memberKey('b'), heartbeat('east')],
    ]);
    expect(await state.followerOf(STORE, DIRECTION)).toBe('b');
  });
});
