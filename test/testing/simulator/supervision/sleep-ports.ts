/** The ports with which the topics of a simulated cluster sleep, and with which processes divide them. */
import type { MeetProcesses, SupervisedCluster, WatchIdle } from '../../../../src/supervisor/ports/index.js';
import type { Agent } from './agent.js';
import type { SimulatedCluster } from './cluster.js';

/** The fraction of the watches that report nothing, like a reader that the broker has forgotten. */
const DEAF = 0.4;
const HEARTBEAT_MS = 2_000;

export function sleepPorts(
  agent: Agent,
  cluster: SimulatedCluster,
): Pick<SupervisedCluster, 'watchIdle' | 'meetProcesses'> {
  const watchIdle: WatchIdle = (topic, { onChange }) =>
    agent.call('watchIdle', () => watch(agent, cluster, topic, onChange));
  return agent.stage.isShared ? { watchIdle, meetProcesses: meeting(agent, cluster) } : { watchIdle };
}

function watch(
  agent: Agent,
  cluster: SimulatedCluster,
  topic: string,
  onChange: Parameters<WatchIdle>[1]['onChange'],
): Awaited<ReturnType<WatchIdle>> {
  const [stored, { watchEpoch }] = [cluster.topics.get(topic), cluster];
  if (stored === undefined) return undefined;
  const { layout } = stored.memory;
  const stateOf = () =>
    [stored.written, stored.memory.layout.epoch, [...cluster.pauses].filter((key) => key.startsWith(topic))].join();
  const before = stateOf();
  const isLost = () => stored.isDeleted || cluster.watchEpoch !== watchEpoch;
  const closing = new AbortController();
  const follow = async () => {
    while (!isLost() && stateOf() === before) await cluster.changes.changed(closing.signal);
    const reason = isLost() ? 'doubt' : 'work';
    agent.stage.count(`watch reports ${reason}`);
    agent.process.later(() => onChange(reason));
  };
  if (agent.stage.random() >= DEAF) void follow().catch(() => undefined);
  return {
    layout,
    hasBacklog: agent.stage.random() < 0.3,
    watch: {
      isUnchanged: () => agent.call('isUnchanged', () => !isLost() && stateOf() === before),
      close: () => closing.abort(),
    },
  };
}

/** Each process reads the notices at its own times, so their views differ for a while. */
function meeting({ process, stage }: Agent, cluster: SimulatedCluster): MeetProcesses {
  let view: ReturnType<MeetProcesses>;
  return (own) => {
    const { nowMs } = stage.clock;
    cluster.notices.set(process.name, { ...own, atMs: nowMs });
    const live = [...cluster.notices].filter(
      ([name, { atMs }]) => name !== process.name && nowMs - atMs < 3 * HEARTBEAT_MS,
    );
    if (stage.random() < 0.5) view = { process: process.name, others: new Map(live) };
    return view;
  };
}
