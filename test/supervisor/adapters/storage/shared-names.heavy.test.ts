/** Two processes under each name that a storage or the HTTP transport takes on trust. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { bundle } from '../../../support/bundle.js';
import { upTo } from '../../../support/storage.js';
import type { Commands } from './party-process.js';

const ids = (from: number, to: number) => upTo(to).slice(from);
const sorted = (numbers: readonly number[]) => numbers.toSorted((a, b) => a - b);

async function stage() {
  const script = await bundle(new URL('./party-process.ts', import.meta.url));
  const root = mkdtempSync(join(tmpdir(), 'isthmus-names-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const path = (folder: string) => join(root, folder);

  function start() {
    const child = fork(script, { execArgv: [] });
    onTestFinished(async () => void (child.kill('SIGKILL') && (await once(child, 'exit'))));
    return async <Name extends keyof Commands>(name: Name, ...args: Parameters<Commands[Name]>) => {
      child.send([name, args]);
      const [{ result, error }] = await once(child, 'message');
      if (error !== undefined) throw new Error(error);
      return result as Awaited<ReturnType<Commands[Name]>>;
    };
  }
  async function party(cluster: string, folder = cluster) {
    const call = start();
    await call('open', cluster, path(folder));
    return call;
  }
  async function destination(cluster: string, folder = cluster) {
    const call = await party(cluster, folder);
    await call('consume');
    const has = (expected: number[]) => expect.poll(() => call('received')).toEqual(expected);
    return { url: await call('serve'), has };
  }
  return { path, start, party, destination };
}

it('a producer name: each confirmed send of two processes is stored once', async () => {
  const { party } = await stage();
  const [a, b] = [await party('east'), await party('east')];
  const rivals = await Promise.all([a('sendNumbered', 'shop', ids(0, 50)), b('sendNumbered', 'shop', ids(50, 100))]);
  expect(rivals.flat()).toHaveLength(50);
  const twins = await Promise.all([a, b].map((one) => one('sendNumbered', 'outbox', ids(100, 150))));
  expect(twins).toEqual([ids(100, 150), ids(100, 150)]);
  await Promise.all([a('sendNumbered', 'shop-a', [150]), b('sendNumbered', 'shop-b', [150])]);
  await a('consume');
  await expect.poll(() => a('received').then(sorted)).toEqual([...rivals.flat(), ...ids(100, 150), 150, 150]);
});

it('a subscription and its lease: two processes get each message once', async () => {
  const { party } = await stage();
  const [a, b] = [await party('east'), await party('east')];
  await a('consume');
  await a('send', ids(0, 10));
  await expect.poll(() => a('received')).toEqual(ids(0, 10));
  await b('consume');
  await b('send', ids(10, 20));
  await expect.poll(() => a('received')).toEqual(ids(0, 20));
  await a('stop');
  await b('send', ids(20, 30));
  await expect.poll(() => b('received')).toEqual(ids(20, 30));
});

it('a storage and a topic: a second cluster is refused, and a second creator gets the existing topic', async () => {
  const { path, start, party } = await stage();
  await party('east');
  await expect(party('west', 'east')).rejects.toThrow('cluster is "west": the storage belongs to "east"');
  expect(await start()('open', 'east', path('east'), 4)).toBe(1);
});

it('the lease of the leader: a process with other topics reports them, and replicates them when it leads', async () => {
  const { party, destination } = await stage();
  const [west, leader, other] = [await destination('west'), await party('east'), await party('east')];
  await leader('replicate', 'west', west.url, { topic: 'invoices' });
  await expect.poll(() => leader('leads')).toBe(true);
  await other('send', ids(0, 10));
  await other('replicate', 'west', west.url, { speed: 30 });
  await expect.poll(() => other('problems')).toContain('topicUnattended');
  await leader('stop');
  await west.has(ids(0, 10));
});

it('an address: another cluster refuses, and all copies arrive after the correction', async () => {
  const { party, destination } = await stage();
  const [west, north, east] = await Promise.all([destination('west'), destination('north'), party('east')]);
  await east('send', ids(0, 10));
  await east('replicate', 'north', west.url, { speed: 30 });
  await expect.poll(() => east('problems')).toMatch(/directionBlocked.*cluster "north", but cluster "west" answers/);
  await east('stop');
  await east('replicate', 'north', north.url);
  await north.has(ids(0, 10));
  await west.has([]);
});

it('the name of a destination: a second storage under it gets all copies, with a report', async () => {
  const { party, destination } = await stage();
  const [west, staging, east] = [await destination('west'), await destination('west', 'staging'), await party('east')];
  for (const [round, { url, has }] of [west, staging, west].entries()) {
    await east('send', ids(round * 10, round * 10 + 10));
    await east('replicate', 'west', url);
    await has(ids(0, round * 10 + 10));
    if (round > 0) expect(await east('problems')).toContain('clusterWentBack');
    await east('stop');
  }
});

it.each(['east', 'north'])(
  'a token: an unrelated cluster %s with the token of east displaces nothing',
  async (name) => {
    const { party, destination } = await stage();
    const [west, east, other] = [await destination('west'), await party('east'), await party(name, 'other')];
    for (const one of [east, other]) await one('replicate', 'west', west.url);
    for (const [round, one] of [east, other, east].entries()) {
      await one('send', ids(round * 10, round * 10 + 10));
      await west.has(ids(0, round * 10 + 10));
    }
  },
);

it('the name of a source: a clone displaces nothing, and is reported', async () => {
  const { path, party, destination } = await stage();
  const [west, east] = await Promise.all([destination('west'), party('east')]);
  await east('send', ids(0, 10));
  cpSync(path('east'), path('clone'), { recursive: true });
  await east('replicate', 'west', west.url);
  await expect.poll(() => east('backlog')).toBe(0);
  const clone = await party('east', 'clone');
  await clone('send', ids(10, 30));
  await clone('replicate', 'west', west.url);
  await west.has(ids(0, 30));
  await clone('stop');
  await east('send', ids(30, 60));
  await west.has(ids(0, 60));
  expect(await east('problems')).toContain('clusterWentBack');
});
