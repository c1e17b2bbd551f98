/** Tests changes of the configuration file while the program runs, and topics that the policies of the clusters select. */

import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { sharedTenant } from '../../../../scripts/real-brokers/replicating.js';
import type { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { BOTH, expectEqual, FORTH, settle, waitFor, write } from '../scenario.js';
import { expectOk, Stage, subscribeCheck } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());
afterEach(() => stage.clear());

/** Maps each topic to its replication directions. `a>b` means from cluster `a` to cluster `b`. */
async function replicated(replicator: ReplicatorProcess): Promise<Readonly<Record<string, string>>> {
  const { topics } = await replicator.status();
  return Object.fromEntries(
    topics.map(({ topic, directions }) => [
      topic,
      directions
        .map(({ from, to }) => `${from}>${to}`)
        .sort()
        .join(),
    ]),
  );
}

async function expectReplicated(replicator: ReplicatorProcess, wanted: Readonly<Record<string, string>>) {
  const text = (all: Readonly<Record<string, string>>) => JSON.stringify(Object.entries(all).sort());
  await waitFor(`replicated: ${text(wanted)}`, async () => text(await replicated(replicator)) === text(wanted));
}

it('a changed configuration file starts added topics, stops removed ones and does not interrupt the others; a file with errors has no effect', async () => {
  const [kept, removed, added] = [await stage.topic('kept'), await stage.topic('removed'), await stage.topic('added')];
  const replicator = await stage.replicate(kept, { topics: [kept, removed] });
  await expectReplicated(replicator, { [kept]: 'a>b,b>a', [removed]: 'a>b,b>a' });
  const writing = write(stage.a, kept, { count: 1_000, seed: 1, ratePerSecond: 200 });
  replicator.configure({ topics: { [kept]: {}, [added]: FORTH.defaults }, name: 'other' });
  await expectReplicated(replicator, { [kept]: 'a>b,b>a', [added]: 'a>b' });
  expect(replicator.log).toMatch(/the configuration has changed; restart the program to apply name/);
  replicator.configure({ topics: ['wrong'] });
  await waitFor('the error is reported', async () =>
    /config\.json:1: topics\[0\]: "wrong" is not/.test(replicator.log),
  );
  const written = [await writing, await write(stage.a, added, { count: 100, seed: 2 })] as const;
  await settle(stage, kept, replicator);
  await expectEqual(stage, kept, [written[0]], 1_000);
  await settle(stage, added, replicator);
  await expectEqual(stage, added, [written[1]], 100);
  expect(replicator.log.split(`${kept}: `).length - 1).toBe(2);
});

it('with `topics: policy`, the policy replication_clusters on each cluster decides where its topics are replicated', async () => {
  const tenant = `policy-${Date.now().toString(36)}`;
  const topic = `${tenant}/data/orders`;
  const [a, b] = [stage.a.broker, stage.b.broker];
  await sharedTenant([a, b], tenant);
  for (const broker of [a, b]) {
    for (const space of ['data', 'local']) await rest(broker, 'PUT', `namespaces/${tenant}/${space}`);
    for (const space of ['data', 'local']) {
      await rest(
        broker,
        'POST',
        `namespaces/${tenant}/${space}/replication`,
        space === 'data' ? ['a', 'b'] : [broker.name],
      );
      await rest(broker, 'PUT', `scalable/${tenant}/${space}/orders?numInitialSegments=2`, {});
    }
    await subscribeCheck(broker, topic);
  }
  const replicator = await stage.replicate(topic, { topics: 'policy' });
  await expectReplicated(replicator, { [topic]: 'a>b,b>a' });
  const written = [
    await write(stage.a, topic, { count: 100, seed: 3 }),
    await write(stage.b, topic, { count: 100, seed: 4 }),
  ];
  await settle(stage, topic, replicator, BOTH);
  await expectEqual(stage, topic, written, 200);
  expectOk(await stage.a.admin.deleteScalable(topic));
});
