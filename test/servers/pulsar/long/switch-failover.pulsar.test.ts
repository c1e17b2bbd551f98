/**
 * Pulsar 4.0.8 and 5.0.1 replicate classic topics. `east` is killed while traffic runs, and declared lost. The applications continue on
 * `west`, and go back when `east` has returned. The test prints how isthmus and Pulsar's replicated subscriptions compare.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Broker, Brokers } from '../../../../scripts/real-brokers/brokers.js';
import { replicatedNamespace, startReplicating } from '../../../../scripts/real-brokers/replicating.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { judgeBystanders } from '../bystanders.js';
import { type Case, Failover, type Row, TYPES, tableOf } from '../failover.js';
import { waitFor } from '../scenario.js';

/** The time for which traffic runs before each move. */
const TRAFFIC_MS = 25_000;
const PROMISED_MS = 5_000;

const CASES: readonly Case[] = [
  { title: 'all is acknowledged', namespace: 'geo/both', topic: 'plain', partitions: 2 },
  { title: 'producers on both clusters', namespace: 'geo/both', topic: 'shared', partitions: 2, writers: 'everywhere' },
  { title: 'one early message stays open', namespace: 'geo/both', topic: 'open', leavesOneOpen: true },
  { title: 'one delayed message', namespace: 'geo/both', topic: 'delayed', delayMs: TRAFFIC_MS + 20_000 },
  { title: 'replication in one direction', namespace: 'geo/one', topic: 'forth', writers: 'first cluster' },
];

let brokers: Brokers;
let failover: Failover;
let program: ReplicatorProcess;
let result: Awaited<ReturnType<Failover['finish']>>;

beforeAll(async () => {
  brokers = await startReplicating();
  const both = brokers.all as [Broker, Broker];
  const [east, west] = both;
  await replicatedNamespace(both, 'geo/both', { retains: true });
  await replicatedNamespace(both, 'geo/one', { retains: true, isOneWay: true });
  failover = new Failover(both, CASES, ['java', 'python']);
  await failover.subscribe();
  const settings = { subscriptions: failover.followed };
  const more = { classicTopics: { 'geo/both/*': settings, 'geo/one/*': settings } };
  program = await ReplicatorProcess.start({ clusters: both, more });
  await failover.untilFollowed(program);
  await failover.produce(both);
  await Promise.all([sleep(TRAFFIC_MS), failover.untilConfirmed(west).then(() => sleep(2 * PROMISED_MS))]);

  const killedAtMs = Date.now();
  await east.kill();
  expect(await program.call('switch', '--all', '--lost', east.name, '--to', west.name)).toMatchObject({ code: 0 });
  await failover.move(killedAtMs, [west], false);
  await east.restart();
  await failover.produce(both);
  await failover.untilFollowed(program);
  await waitFor('Pulsar has caught up', async () => (await failover.unreplicated(both)) < 20);
  await sleep(TRAFFIC_MS);

  await failover.move(Date.now(), both, true);
  await sleep(PROMISED_MS);
  result = await failover.finish(both);
  process.stdout.write(`case | followed by | skipped | after the kill | on the way back\n${tableOf(result.rows)}\n`);
}, 900_000);

afterAll(async () => {
  await Promise.all([program?.stop(), failover?.close()]);
  if (brokers) await judgeBystanders(brokers.all).finally(brokers.stop);
});

const rowsOf = (title: string, by: Row['by']) => result.rows.filter((one) => one.title === title && one.by === by);

it('each confirmed message is on the cluster that has returned', () => {
  expect(result.lost).toBe(0);
});

it.for(CASES)('$title: no consumer skips a message, and only the last five seconds come again', ({ title }) => {
  const rows = rowsOf(title, 'isthmus');
  expect(rows.map(({ moves }) => moves.length)).toEqual(Array(2 * TYPES.length).fill(2));
  expect(rows.filter(({ skipped }) => skipped > 0)).toEqual([]);
  expect(rows.filter(({ moves }) => moves.some(({ oldestMs }) => oldestMs > PROMISED_MS))).toEqual([]);
});

it.for(CASES.slice(2))("$title: Pulsar's replicated subscriptions repeat more than those seconds", ({ title }) => {
  const shared = rowsOf(title, 'Pulsar').filter(({ type }) => type === 'Shared');
  expect(shared.map(({ moves: [first] }) => (first?.oldestMs ?? 0) > 2 * PROMISED_MS)).toEqual([true, true]);
});
