/** The faults that delete no message: of brokers, of processes and of the network. */
import { partsIn } from '../actors/parts.js';
import { activeOf, segmentName } from '../broker/disk.js';
import { chosen, type Kind } from './happening.js';

function endOfBroker(share: number, how: 'killed' | 'stopped'): Kind {
  return {
    share,
    ms: [2_000, 150_000],
    isSudden: true,
    apply: (world, { ms }, broker) => world.interrupt(broker, how, ms),
  };
}

function endOfProcess(share: number, how: 'killed' | 'hostLost' | 'stopped'): Kind {
  return {
    share,
    ms: [200, 150_000],
    isSudden: true,
    apply: (world, { process, ms }) => world.program(process).restart(how, ms),
  };
}

export const FAULTS = {
  /** As in a rolling restart, it can happen several times. Applications may load the topic again at once. */
  unloadTopic: {
    share: 0.5,
    ms: [50, 5_000],
    isSudden: true,
    apply({ loop }, { topic, ms, choice }, broker) {
      const unload = () => {
        const names = broker.isUp ? partsIn(broker.disk, topic).map(({ name }) => name) : [];
        for (const name of names) broker.unload(name);
        if (choice % 4 > 0) for (const name of names) broker.topic(name);
      };
      unload();
      for (let i = 0; i < choice % 3; i++) loop.after(ms >> i, unload);
    },
  },
  /** A refused merge can leave such a segment. So can a kill during a split, after which the segment is loaded again. */
  terminateSegment: {
    share: 0.2,
    fits: ({ move }) => move === undefined,
    apply(_, happening, broker) {
      const layout = broker.isUp ? broker.disk.scalables.get(happening.topic) : undefined;
      const segment = layout && chosen(happening, activeOf(layout));
      if (segment === undefined) return;
      const name = segmentName(happening.topic, segment);
      broker.topic(name)?.terminate();
      if (happening.choice % 2 === 0) broker.unload(name);
    },
  },
  unloadAll: {
    share: 0.25,
    isSudden: true,
    apply(_, __, broker) {
      for (const name of [...broker.loaded.keys()]) broker.unload(name);
    },
  },
  killBroker: endOfBroker(0.3, 'killed'),
  stopBroker: endOfBroker(0.1, 'stopped'),
  killProcess: endOfProcess(0.35, 'killed'),
  loseHost: endOfProcess(0.1, 'hostLost'),
  stopProcess: endOfProcess(0.2, 'stopped'),
  stopAllProcesses: {
    share: 0.3,
    ms: [5_000, 200_000],
    apply(world, { ms }) {
      for (const program of world.programs) program.restart('stopped', ms);
    },
  },
  suspendProcess: {
    share: 0.15,
    ms: [500, 100_000],
    isSudden: true,
    apply: (world, { process, ms }) => world.program(process).suspend(ms),
  },
  cutConnections: {
    share: 0.3,
    isSudden: true,
    apply: ({ network }, { process, cluster, choice }) => network.route(process, cluster).cut(choice % 4 > 0),
  },
  blockRoute: {
    share: 0.2,
    ms: [500, 100_000],
    isSudden: true,
    apply: ({ network, loop }, { process, cluster, ms }) => loop.after(ms, network.route(process, cluster).block()),
  },
} satisfies Record<string, Kind>;

/** A world has at most one of these. It is never repaired. */
export const LASTING_FAULTS = {
  brokerEndsForEver: {
    share: 0.06,
    apply(world, _, broker) {
      world.broken.add(broker.name);
      broker.end('killed');
    },
  },
  brokerIsSilentForEver: {
    share: 0.06,
    apply(world, _, broker) {
      world.broken.add(broker.name);
      for (const process of world.mix.processes) world.network.route(process, broker.name).block();
    },
  },
  processHangsForEver: {
    share: 0.15,
    isSudden: true,
    fits: ({ processes }) => processes.length > 1,
    apply(world, { process }) {
      world.broken.add(process);
      world.program(process).suspend(Number.POSITIVE_INFINITY);
    },
  },
  routeIsBlockedForEver: {
    share: 0.15,
    isSudden: true,
    fits: ({ processes }) => processes.length > 1,
    apply(world, { process, cluster }) {
      world.broken.add(process);
      world.network.route(process, cluster).block();
    },
  },
} satisfies Record<string, Kind>;
