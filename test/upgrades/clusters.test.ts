/** Continues on simulated clusters that a release has left. test/fixtures/releases/write-clusters.mjs has their stories. */
import { readFileSync } from 'node:fs';
import { deserialize } from 'node:v8';
import { gunzipSync } from 'node:zlib';
import { createSupervisor, type SupervisorSettings } from 'isthmus';
import { pulsarCluster } from 'isthmus/adapters/pulsar';
import { describe, expect, it } from 'vitest';
import { RELEASES } from '../../scripts/releases.js';
import type { Broker } from '../world/broker/broker.js';
import { onModels } from '../world/on-model.js';
import {
  CLASSIC,
  CLUSTERS,
  consume,
  publish,
  type Sample,
  SCALABLE_SETTINGS,
  start,
  TOPIC,
  wait,
} from './sample-clusters.js';

type Name = keyof typeof CLUSTERS;

const run = (settings: SupervisorSettings) => start({ createSupervisor, pulsarCluster }, 'new', settings);
const runClassic = (settings: NonNullable<SupervisorSettings['classicTopics']>[string]) =>
  run({ topics: {}, classicTopics: { [TOPIC]: settings } });
const storedOn = ({ disk }: Broker) => disk.history.flatMap(({ entry }) => entry.payloads);

describe.each(RELEASES.slice(4))('the clusters of release %s', { timeout: 60_000 }, (release) => {
  function onSample(story: string, script: (brokers: Record<Name, Broker>) => Promise<void>, restored?: Name) {
    const file = readFileSync(new URL(`../fixtures/releases/${release}/clusters.v8.gz`, import.meta.url));
    const { atMs, disks, backups }: Sample = deserialize(gunzipSync(file))[story];
    return onModels(CLUSTERS, async (brokers) => {
      await wait((atMs - Date.now()) / 1_000);
      for (const name of ['east', 'west'] as const)
        Object.assign(brokers[name].disk, (name === restored ? backups : disks)?.[name]);
      await script(brokers);
    });
  }

  it('replication continues after a pruned segment, without a report', () =>
    onSample('pruned', async ({ east, west }) => {
      publish(east.controller.segmentsOf(TOPIC)[0], 'three');
      const program = run(SCALABLE_SETTINGS);
      await wait(120);
      expect([storedOn(west), program.status().problems]).toEqual([['one', 'two', 'three'], []]);
    }));

  it('the cursor of a pruned segment prevents second copies when a backup brings the segment back', () =>
    onSample(
      'pruned',
      async ({ east, west }) => {
        publish(east.controller.segmentsOf(TOPIC)[0], 'three');
        run(SCALABLE_SETTINGS);
        await wait(120);
        expect(storedOn(west)).toEqual(['one', 'two', 'three']);
      },
      'east',
    ));

  it('the notes on the source show the loss when the destination gets a backup without cursors', () =>
    onSample(
      'pruned',
      async () => {
        const program = run(SCALABLE_SETTINGS);
        await wait(120);
        expect(program.status().problems.map(({ code }) => code)).toContainEqual(
          expect.stringMatching(/^messages.*Lost/),
        );
      },
      'west',
    ));

  it('the audit of a classic topic goes on counting, with the messages from the time of the upgrade', () =>
    onSample('audited', async ({ east }) => {
      publish(east.topic(CLASSIC), 'three');
      await wait(30);
      const program = runClassic({ audit: true });
      await wait(200);
      const { audits, problems } = program.status();
      expect(audits.find(({ from }) => from === 'east')).toMatchObject({ compared: 3, notCompared: 0 });
      expect(problems).toEqual([]);
    }));

  it('a backlog that was cleared on the standby is not carried back after a failover', () =>
    onSample('unproven', async ({ east, west }) => {
      runClassic({ subscriptions: ['billing'] });
      consume(west);
      await wait(30);
      publish(west.topic(CLASSIC), 'new');
      await wait(30);
      const received = consume(east);
      await wait(1);
      expect(received).toEqual(['cleared']);
    }));

  it('the standby goes on following, and keeps a message that the restored source has forgotten', () =>
    onSample('forgotten', async ({ east, west }) => {
      runClassic({ subscriptions: ['billing'] });
      consume(east);
      await wait(30);
      publish(east.topic(CLASSIC), 'new');
      await wait(30);
      const received = consume(west);
      await wait(1);
      expect(received).toEqual(['forgotten']);
    }));
});
