/** One subscription on the clusters east and west, for each kind of topic. Both have it, and the setting `active` names east. */
import {
  type FollowedSubscription,
  failOverSubscription,
  resyncSubscription,
  type SubscriptionCluster,
  switchSubscription,
} from '../../../src/index.js';
import * as classic from '../../pulsar/classic/sync/standby-stage.js';
import * as storage from '../../supervisor/adapters/storage/standby-stage.js';
import type { Broker } from '../broker/broker.js';
import { onModel, onModels } from '../on-model.js';
import { TOPIC } from '../plan/plain.js';
import * as scalable from '../scalable-stage.js';
import { failRequests, runCommand } from './command-line.js';

export const { wait } = scalable;

interface Site {
  /** Publishes two entries, and waits for their copies. */
  send(): Promise<unknown>;
  backlog(): Promise<number>;
  /** Consumers process the backlog, stay until it is synced, and leave. */
  consume(): Promise<unknown>;
  /** Makes all messages unacknowledged. */
  rewind(): Promise<unknown>;
}

export interface Stage extends Record<'east' | 'west', Site> {
  /** The topic and the subscription, as arguments. */
  readonly names: string;
  lines(): readonly FollowedSubscription[];
  /** Rejects if the command fails. */
  run(line: string): Promise<void>;
  /** isthmus cannot read east until the returned function is called. Then east has forgotten its consumers. */
  hideEast(): () => void;
}

/** With `isByPattern`, the setting is `['*']`, and the standby has the subscription already. */
export type OnStage = (script: (stage: Stage) => Promise<void>, isByPattern?: boolean) => Promise<void>;

function onPulsar(east: Broker, file: object): Pick<Stage, 'run' | 'hideEast'> {
  return {
    async run(line) {
      const { code, said } = await runCommand(line, file);
      if (code !== 0) throw new Error(said);
    },
    hideEast() {
      const mend = failRequests(east, () => true);
      return () => {
        for (const name of [...east.loaded.keys()]) east.unload(name);
        mend();
      };
    },
  };
}

const classicSite = (site: classic.Site): Site => ({
  async send() {
    site.publish(`m${Date.now()}-`, 2);
    await wait(2);
  },
  backlog: async () => site.open.length,
  async consume() {
    site.connect();
    site.consume();
    await wait(30);
    site.disconnect();
  },
  async rewind() {
    for (const { subscriptions, ledgers } of site.partitions)
      subscriptions.get('billing')?.seek(ledgers.entries[0]?.position ?? 0);
  },
});

const onClassic =
  (partitions: number): OnStage =>
  (script, isByPattern) =>
    classic.onStage({ partitions }, async ({ east, west, run }) => {
      const settings = { subscriptions: [isByPattern ? '*' : 'billing'], active: 'east' };
      if (isByPattern) west.subscribe();
      const program = run(settings);
      await script({
        east: classicSite(east),
        west: classicSite(west),
        names: `${classic.TOPIC} billing`,
        lines: () => program.status().topics.flatMap(({ subscriptions }) => subscriptions),
        ...onPulsar(east.broker, { classicTopics: { [classic.TOPIC]: settings } }),
      });
    });

const scalableSite = (site: scalable.Site): Site => ({
  send: () => site.send(2, { seconds: 5 }),
  backlog: async () => site.backlog(),
  consume: () => site.consume(1_000, () => wait(50)),
  rewind: async () => site.rewind(),
});

const onScalable: OnStage = (script, isByPattern) =>
  onModels({ east: {}, west: {} }, async (brokers) => {
    const settings = { subscriptions: [isByPattern ? '*' : scalable.APP], active: 'east' };
    const stage = scalable.stageOf(brokers, { isPrepared: isByPattern === true });
    await stage.start(settings);
    await script({
      east: scalableSite(stage.east),
      west: scalableSite(stage.west),
      names: `${TOPIC} ${scalable.APP}`,
      lines: () => stage.lines() ?? [],
      ...onPulsar(brokers.east, { topics: { [TOPIC]: settings } }),
    });
  });

/** A host has no command line, so each command is a call of the library. */
const onStorage: OnStage = (script) =>
  onModel(async () => {
    const { east, west, topic, lines } = await storage.stageOf({ active: 'east' });
    const portOf = (name: string): SubscriptionCluster =>
      (name === 'east' ? east : west).broker.subscriptions('orders');
    const siteOf = (site: typeof east): Site => ({
      send: () => site.send(1).then(() => site.send(1)),
      backlog: site.backlog,
      consume: site.consume,
      rewind: site.rewind,
    });
    await script({
      east: siteOf(east),
      west: siteOf(west),
      names: 'TOPIC app',
      lines,
      async run(line) {
        const [command, , subscription = '', flag, from = '', , to = '', yes] = line.split(' ');
        const given = { subscription, confirm: async () => yes !== undefined };
        const apply = async () => {
          if (command === 'resync')
            return (await resyncSubscription({ ...given, from: portOf(from), to: portOf(to) })).isApplied;
          if (flag === '--from') return (await switchSubscription({ ...given, topic, from, to, codecs: {} })).isApplied;
          return (await failOverSubscription({ ...given, lost: from, to: portOf(to) }))?.unconfirmed === undefined;
        };
        if (!(await apply())) throw new Error('Nothing was changed');
      },
      hideEast() {
        const refuse = () => Promise.reject(new Error('the storage does not answer'));
        const { roles } = portOf('east');
        const hidden = Object.assign(Object.create(portOf('east')), {
          consumers: refuse,
          roles: { ...roles, load: refuse },
        });
        topic.cluster = (name) => (name === 'east' ? hidden : portOf(name));
        return () => {
          topic.cluster = portOf;
        };
      },
    });
  });

export const PULSAR_STAGES = {
  'a classic topic with partitions': onClassic(2),
  'a classic topic without partitions': onClassic(0),
  'a scalable topic': onScalable,
};
export const STAGES = { ...PULSAR_STAGES, 'a storage': onStorage };
