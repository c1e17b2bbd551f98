/** Continues on simulated clusters that a release has left. test/fixtures/releases/write-clusters.mjs has their stories. */
import { readFileSync } from 'node:fs';
import { deserialize } from 'node:v8';
import { gunzipSync } from 'node:zlib';
import { createSupervisor, defaultCodecs, type SupervisorSettings } from 'isthmus';
import { createPulsarClient, pulsarCluster, StateTopic } from 'isthmus/adapters/pulsar';
import { describe, expect, it } from 'vitest';
import { RELEASES, type Release } from '../../scripts/releases.js';
import { systemClock } from '../../src/platform/index.js';
import { parseStored } from '../../src/pulsar/adapter/classic/stored-properties.js';
import { main } from '../../src/pulsar/cli/commands.js';
import { sampleOf } from '../support/cases.js';
import type { Broker } from '../world/broker/broker.js';
import { toMessageId } from '../world/broker/position.js';
import { addressesOf, onModels } from '../world/on-model.js';
import {
  CLASSIC,
  CLUSTERS,
  command,
  consume,
  DEPLOYMENTS,
  type Deployment,
  DRILLS,
  MOVE_SETTINGS,
  publish,
  type Sample,
  SCALABLE_SETTINGS,
  settingsOf,
  start,
  TOPIC,
  topicOn,
  wait,
} from './sample-clusters.js';

await defaultCodecs();

type Name = keyof typeof CLUSTERS;

const run = (settings: SupervisorSettings) => start({ createSupervisor, pulsarCluster }, 'new', settings);
const runClassic = (settings: NonNullable<SupervisorSettings['classicTopics']>[string]) =>
  run({ topics: {}, classicTopics: { [TOPIC]: settings } });
/** A subscription of the standby that has no stored role waits for this command. */
const resyncClassic = () =>
  command(main, `resync ${TOPIC} billing --from east --to west --yes`, {
    topics: {},
    classicTopics: { [TOPIC]: { subscriptions: ['billing'] } },
  });
const storedOn = ({ disk }: Broker) => disk.history.flatMap(({ entry }) => entry.payloads);

/** What a further consumer gets on a cluster. */
async function receivedOn(broker: Broker): Promise<readonly string[]> {
  const received = consume(broker);
  await wait(1);
  return received;
}

function onSample(
  release: Release,
  story: string,
  script: (brokers: Record<Name, Broker>) => Promise<void>,
  restored?: Name,
) {
  const file = readFileSync(new URL(`../fixtures/releases/${release}/clusters.v8.gz`, import.meta.url));
  const { atMs, disks, backups }: Sample = deserialize(gunzipSync(file))[story];
  return onModels(CLUSTERS, async (brokers) => {
    await wait((atMs - Date.now()) / 1_000);
    for (const name of ['east', 'west'] as const)
      Object.assign(brokers[name].disk, (name === restored ? backups : disks)?.[name]);
    await script(brokers);
  });
}

describe.each(sampleOf(RELEASES.slice(4)))('the clusters of release %s', { timeout: 60_000 }, (release) => {
  it('replication continues after a pruned segment, without a report', () =>
    onSample(release, 'pruned', async ({ east, west }) => {
      publish(east.controller.segmentsOf(TOPIC)[0], 'three');
      const program = run(SCALABLE_SETTINGS);
      await wait(120);
      expect([storedOn(west), program.status().problems]).toEqual([['one', 'two', 'three'], []]);
    }));

  it('the cursor of a pruned segment prevents second copies when a backup brings the segment back', () =>
    onSample(
      release,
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
      release,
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
    onSample(release, 'audited', async ({ east }) => {
      publish(east.topic(CLASSIC), 'three');
      await wait(30);
      const program = runClassic({ audit: true });
      await wait(200);
      const { audits, problems } = program.status();
      expect(audits.find(({ from }) => from === 'east')).toMatchObject({ compared: 3, notCompared: 0 });
      expect(problems).toEqual([]);
    }));

  it('a backlog that was cleared on the standby is not carried back when consumers run there', () =>
    onSample(release, 'unproven', async ({ east, west }) => {
      runClassic({ subscriptions: ['billing'] });
      consume(west);
      await wait(30);
      publish(west.topic(CLASSIC), 'new');
      await wait(30);
      const received = consume(east);
      await wait(1);
      expect(received).toEqual(['cleared', 'new']);
    }));

  it('the standby goes on following, and keeps a message that the restored source has forgotten', () =>
    onSample(release, 'forgotten', async ({ east, west }) => {
      // Version 0.4.0 has stored no roles. The resync brings back a later message, whose original east has deleted.
      const hasNoRole = release === '10d153bc';
      if (hasNoRole) await resyncClassic();
      runClassic({ subscriptions: ['billing'] });
      consume(east);
      await wait(30);
      publish(east.topic(CLASSIC), 'new');
      await wait(30);
      const received = consume(west);
      await wait(1);
      expect(received).toEqual(hasNoRole ? ['forgotten', 'consumed later'] : ['forgotten']);
    }));
});

describe.each(sampleOf(RELEASES.slice(5)))('the clusters of release %s', { timeout: 60_000 }, (release) => {
  const NO_MIRROR = 'a scalable topic whose standby is no mirror';
  const CLASSIC_NO_MIRROR = 'a classic topic whose standby is no mirror';
  const mirrors = Object.entries<Deployment>(DEPLOYMENTS).filter(([story]) => !story.endsWith('no mirror'));

  /** Starts today's program, and lets a consumer of the active cluster process `open` and `new`. It stays connected. */
  async function goOn(brokers: Record<Name, Broker>, deployment: Deployment) {
    const [active, standby] = [
      brokers[deployment.consumers],
      brokers[deployment.consumers === 'east' ? 'west' : 'east'],
    ];
    const program = run(settingsOf(deployment));
    await wait(30);
    const processed = consume(active, 2);
    await wait(30);
    publish(topicOn(active), 'new');
    await wait(60);
    expect(processed).toEqual(['open', 'new']);
    return { program, active, standby };
  }

  it.each(mirrors)('on %s, a consumer on the standby gets only what is unprocessed', (story, deployment) =>
    onSample(release, story, async (brokers) => {
      const { program, active, standby } = await goOn(brokers, deployment);
      publish(topicOn(active), 'unprocessed');
      await wait(60);
      await program.stop();
      expect([await receivedOn(standby), await receivedOn(active)]).toEqual([['unprocessed'], ['unprocessed']]);
    }),
  );

  // No consumer has processed a cleared message, so only the stored roles allow its acknowledgement.
  it.each(mirrors)('on %s, the mirror gets a cleared backlog, although the setting is gone', (story, deployment) =>
    onSample(release, story, async (brokers) => {
      const { program, active, standby } = await goOn(brokers, { ...deployment, active: undefined });
      publish(topicOn(active), 'cleared');
      await wait(10);
      topicOn(active)?.subscriptions.get('billing')?.clear();
      await wait(10);
      publish(topicOn(active), 'unprocessed');
      await wait(60);
      await program.stop();
      expect([await receivedOn(standby), await receivedOn(active)]).toEqual([['unprocessed'], ['unprocessed']]);
    }),
  );

  it(`on ${CLASSIC_NO_MIRROR}, the standby gets the acknowledgements of a running consumer`, () =>
    onSample(release, CLASSIC_NO_MIRROR, async (brokers) => {
      // The releases from 0.6.0 to 0.12.0 have recorded this standby as a mirror.
      if (release === 'dca5fb83' || RELEASES.indexOf(release) >= 13) await resyncClassic();
      const { program, active, standby } = await goOn(brokers, DEPLOYMENTS[CLASSIC_NO_MIRROR]);
      publish(topicOn(active), 'unprocessed');
      await wait(60);
      await program.stop();
      const later = await receivedOn(standby);
      expect([later, await receivedOn(active)]).toEqual([['unprocessed'], ['unprocessed']]);
    }));

  it(`on ${NO_MIRROR}, a failover delivers only what is unprocessed`, () =>
    onSample(release, NO_MIRROR, async (brokers) => {
      const { program, active, standby } = await goOn(brokers, DEPLOYMENTS[NO_MIRROR]);
      publish(topicOn(active), 'unprocessed');
      await wait(60);
      await program.stop();
      active.end('killed');
      // The stored position of a standby that is no mirror needs a confirmation.
      await command(main, `switch ${TOPIC} billing --lost east --to west --yes`, settingsOf(DEPLOYMENTS[NO_MIRROR]));
      expect(await receivedOn(standby)).toEqual(['unprocessed']);
    }));

  it('the cursors have the positions of the shared records, and replication continues after them', () =>
    onSample(release, 'shared', async ({ east, west }) => {
      const segments = east.controller.segmentsOf(TOPIC);
      const client = createPulsarClient({ serviceUrls: [addressesOf('west').serviceUrl] });
      const state = new StateTopic({ client, topic: 'persistent://public/isthmus/state', clock: systemClock });
      const cursors = await state.cursors({ topic: TOPIC, remote: 'east>west' }).load();
      await state.close();
      for (const [segmentId, { ledgers }] of segments.entries())
        expect(cursors.get(segmentId)?.settled).toMatchObject(toMessageId(ledgers.entries.at(-1)?.position ?? 0));

      for (const [i, segment] of segments.entries()) publish(segment, `${i}.new`);
      const program = run(SCALABLE_SETTINGS);
      await wait(120);
      expect(storedOn(west)).toHaveLength(16 * 11);
      // All segments have got the same key, which belongs to one of them.
      const codes = program.status().problems.map(({ code }) => code);
      expect([storedOn(west).sort(), codes]).toEqual([storedOn(east).sort(), ['keyOutsideRange']]);
    }));

  it('a repaired copy counts as the message: it is not sent again, and the standby gets its acknowledgement', () =>
    onSample(release, 'repaired', async ({ east, west }) => {
      const settings = settingsOf({ isClassic: true, active: 'east', consumers: 'east' });
      await command(main, `verify ${TOPIC} --repair`, settings);
      expect(storedOn(west)).toEqual(['before', 'after', 'lost']);
      run(settings);
      await wait(30);
      const processed = consume(east, 2);
      await wait(60);
      expect([processed, await receivedOn(west)]).toEqual([['before', 'lost'], ['after']]);
    }));
});

describe.each(sampleOf(RELEASES.slice(6)))('the clusters of release %s', { timeout: 60_000 }, (release) => {
  it.each(Object.entries(DRILLS))('on %s, syncing stays stopped, and the backlog stays', (story, deployment) =>
    onSample(release, story, async ({ east }) => {
      const program = run(settingsOf(deployment));
      await wait(120);
      expect(program.status().problems.map(({ code }) => code)).toContain('syncingStopped');
      expect(await receivedOn(east)).toEqual(['open']);
    }),
  );

  it('a move that was killed goes on without a duplicate, and its cut-over hands the subscription over', () =>
    onSample(release, 'moving', async ({ east, west }) => {
      publish(east.topic(CLASSIC), 'new');
      run(MOVE_SETTINGS);
      await wait(60);
      await command(main, `cutover ${TOPIC}`, MOVE_SETTINGS);
      expect(storedOn(west)).toEqual(['processed', 'open', 'new']);
      // A process of the release can still share the move, so the copies keep the property that it has used.
      const property = release === '1a2edbd7' ? 'REPL_SOURCE_POSITION' : 'REPL_MOVED_POSITION';
      expect(Buffer.from(west.disk.history.at(-1)?.entry.bytes ?? []).includes(property)).toBe(true);
      expect(await receivedOn(west)).toEqual(['open', 'new']);
    }));
});

it.each(RELEASES.slice(10))('the owner of a mirror of release %s is read', (release) =>
  onSample(release, 'a classic topic whose standby the release has created', async ({ west }) => {
    const properties = { ...west.topic(CLASSIC)?.stored.subscriptionProperties?.get('billing') };
    expect(parseStored('west', properties).role).toMatchObject({ isCreated: true, owners: ['public/isthmus'] });
  }),
);

it.each(RELEASES.slice(11))('messages that the audit of release %s could not verify stay reported', (release) =>
  onSample(release, 'unverified', async ({ east }) => {
    const supervisor = runClassic({ audit: true });
    publish(east.topic(CLASSIC), 'later');
    await wait(400);
    expect(supervisor.status().problems).toMatchObject([{ code: 'messagesNotVerified' }]);
    await supervisor.stop();
  }),
);

describe.each(RELEASES.slice(13))('the entry that a stop of release %s has left', { timeout: 60_000 }, (release) => {
  const copiesOn = (broker: Broker) =>
    topicOn(broker)?.ledgers.entries.flatMap(({ isMarker, payloads }) => (isMarker ? [] : payloads));

  it('is acknowledged without a second copy, and without a problem', () =>
    onSample(release, 'left', async ({ east, west }) => {
      publish(topicOn(east), 'three');
      const supervisor = run(SCALABLE_SETTINGS);
      await wait(60);
      expect(copiesOn(west)).toEqual(['one', 'two', 'three']);
      expect(topicOn(east)?.subscriptions.get('isthmus.west')?.backlog).toBe(0);
      expect(supervisor.status().problems).toEqual([]);
      await supervisor.stop();
    }));

  it('shows that an operator has cleared the backlog meanwhile', () =>
    onSample(release, 'left', async ({ east, west }) => {
      publish(topicOn(east), 'cleared');
      topicOn(east)?.subscriptions.get('isthmus.west')?.clear();
      topicOn(east)?.roll();
      await wait(200);
      publish(topicOn(east), 'later');
      const supervisor = run(SCALABLE_SETTINGS);
      await wait(60);
      expect(copiesOn(west)).toEqual(['one', 'two', 'later']);
      expect(supervisor.status().problems).toMatchObject([{ code: 'messagesMaybeLost' }]);
      await supervisor.stop();
    }));
});
