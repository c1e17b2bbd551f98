/** The adapters in src/compat. `npm run check -- old-programs` runs the examples of the first release on them. */
import { randomBytes } from 'node:crypto';
import { inspect } from 'node:util';
import { CredentialKeys, policyFromConfig, Secret } from 'isthmus';
import { newCounters } from 'isthmus/core';
import { CredentialKeys as Keys, type RemoteSenderPorts } from 'isthmus/https-sender';
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  createProvisioner,
  createRemoteSender,
  creationFanOut,
  observeReplication,
  SlowPath,
} from '../../src/compat/drivers.js';
import { errorAnswer, simulate, startFakeTarget } from '../../src/compat/testing.js';
import { segmentIdentity } from '../../src/modules/dedup-keys/internal.js';
import type { MetricCallback } from '../../src/platform/index.js';
import {
  createOn,
  creationsOf,
  IdleReplicator,
  ISTHMUS,
  partitioned,
  scalable,
  topic,
} from '../core/topic-creation/turns.js';
import { refusedController } from '../pulsar/cli/status/view.js';
import { HandClock } from '../support/hand-clock.js';
import { MemoryTopicAdmins } from '../support/memory-topic-admins.js';

const SECRET = randomBytes(32).toString('hex');
const salt = new Uint8Array(32).fill(7);

it('the identity of a source segment converts to its id, and is otherwise a plain object', () => {
  const identity = segmentIdentity(3, 1_000);
  expect([`${identity}`, Number(identity), [identity].join()]).toEqual(['3', 3, '3']);
  expect(identity).toStrictEqual({ segmentId: 3, createdAtMs: 1_000 });
});

it('a Secret is not printed, and gives the same credential keys as its text', () => {
  const secret = new Secret(SECRET);
  expect(`${secret} ${JSON.stringify(secret)} ${inspect(secret)}`).not.toContain(SECRET);
  expect(new CredentialKeys({ secret, salt }).current.kv).toBe(new Keys({ secret: SECRET, salt }).current.kv);
});

it('createRemoteSender of isthmus/drivers obeys isSecure, and refuses dryRun instead of attaching', async () => {
  const ports = { registry: {}, parents: {}, cursors: {} } as RemoteSenderPorts;
  const sender = createRemoteSender(ports, { keys: new Keys({ secret: SECRET, salt }), isSecure: () => false });
  expect(sender.status().security.securityOn).toBe(false);
  const request = { parent: 'p', child: 'c', remote: 'r', topic: 't', from: 'earliest', dryRun: true } as const;
  await expect(sender.attach(request)).rejects.toThrow('no option dryRun');
});

it('a SlowPath has default limits, keeps those that configure omits, and adds up how long entries wait', () => {
  const clock = new HandClock();
  const slowPath = new SlowPath({ slots: 1 }, clock);
  slowPath.configure({ bytesPerSecond: 1_000 });
  const granted: string[] = [];
  for (const key of ['first', 'second']) slowPath.acquire(key, { bytes: 1, messages: 1 }, () => granted.push(key));
  clock.advance(250);
  expect(granted).toEqual(['first']);
  slowPath.release('first');
  const throttled = new Map([['all segments', { totalMs: 250 }]]);
  expect(slowPath.report()).toMatchObject({ bytesPerSecond: 1_000, slots: 1, throttled });
  expect(new SlowPath().report()).toMatchObject({ bytesPerSecond: 16 * 1024 * 1024, slots: 4 });
});

it('observeReplication of isthmus/drivers reports the names and attributes of the first release', () => {
  const callbacks = new Set<MetricCallback>();
  const create = (name: string) => ({ name });
  const meter = {
    createObservableCounter: create,
    createObservableGauge: create,
    addBatchObservableCallback: (callback: MetricCallback) => void callbacks.add(callback),
    removeBatchObservableCallback: (callback: MetricCallback) => void callbacks.delete(callback),
  };
  const status = { remote: 'b', state: 'running', segments: [], counters: newCounters(), pinnedSegments: [] } as const;
  const remove = observeReplication(meter, {
    replicators: () => [{ topic: 't', replicator: { status: () => status } }],
    controllers: () => [{ topic: 't', status: () => refusedController('a', 'b'), exchanges: () => new Map() }],
    provisioning: () => [{ topic: 't', remote: 'b', counters: { decisions: {}, creations: {}, starts: 2, stops: 0 } }],
  });
  const seen: unknown[] = [];
  for (const callback of callbacks) callback({ observe: (...sample) => seen.push(sample) });
  expect(seen).toContainEqual([{ name: 'isthmus.replication.parts' }, 0, { topic: 't', remote: 'b' }]);
  expect(seen).toContainEqual([{ name: 'isthmus.provisioning.starts' }, 2, { topic: 't', remote: 'b' }]);
  expect(seen).toContainEqual([{ name: 'isthmus.convergence.lag' }, 95, { topic: 't', peer: 'b' }]);
  remove();
  expect(callbacks.size).toBe(0);
});

it('creationFanOut creates a topic like the existing one, only on the clusters that allow it', async () => {
  const admins = new MemoryTopicAdmins();
  const names = ['a', 'b', 'c'];
  for (const name of names) admins.addNamespace(name, topic);
  const clusters = new Map(names.map((name) => [name, () => admins.admin(name, ISTHMUS)]));
  await expect(creationFanOut({ clusters }, { topic, segments: 3 })).rejects.toThrow('a power of two');
  await createOn(admins, 'a', scalable([0, 0x8000]));
  const results = await creationFanOut({ clusters }, { topic, segments: 4, createOn: new Set(['b']) });
  expect(Array.from(results.values(), ({ decision, answer }) => [decision.reason, answer])).toEqual([
    ['sameShape', undefined],
    ['sameShape', 'done'],
    ['topicMissing', undefined],
  ]);
  expect(creationsOf(admins)).toHaveLength(1);
});

it('a provisioner reports its phase, and expands the remote topic after partitionsUpdated', async () => {
  const admins = new MemoryTopicAdmins();
  for (const name of ['a', 'b']) admins.addNamespace(name, topic);
  await createOn(admins, 'a', partitioned(2));
  const provisioner = createProvisioner(
    {
      local: () => admins.admin('a', ISTHMUS),
      remote: () => admins.admin('b', ISTHMUS),
      replicator: (run) => new IdleReplicator('b', run),
    },
    { topic, cluster: 'b', policy: policyFromConfig({ onPartitionMismatch: 'expand' }) },
  );
  onTestFinished(() => provisioner.stop());
  provisioner.start();
  await vi.waitFor(() => expect(provisioner.status().provisioning.phase).toBe('running'), 30_000);
  await createOn(admins, 'a', { type: 'expandPartitions', partitions: 4 });
  provisioner.partitionsUpdated();
  await vi.waitFor(() => expect(provisioner.status().provisioning.counters.creations.expandPartitions).toBe(1), 30_000);
  expect(() => policyFromConfig({ requireSameShape: true })).toThrow('requireSameShape does not exist');
}, 90_000);

it('the fake target of isthmus/testing answers as its fault says', async () => {
  const target = await startFakeTarget();
  onTestFinished(() => target.close());
  const [normal, busy] = [errorAnswer(404, 'normal'), errorAnswer(503, 'busy')];
  const answer = () => target.respond?.({ kind: 'batch' } as (typeof target.requests)[number], () => normal);
  expect(await answer()).toBe(normal);
  target.fault = { type: 'answer', answer: busy };
  expect(await answer()).toBe(busy);
  target.fault = () => ({ type: 'reset' });
  expect(await answer()).toBeUndefined();
});

it('simulate of isthmus/testing throws if a program reads its failure without awaiting it', async () => {
  const running = simulate({ seeds: 1 });
  expect(() => (running as { readonly failure?: unknown }).failure).toThrow('await it');
  expect((await running).failure).toBeUndefined();
}, 120_000);
