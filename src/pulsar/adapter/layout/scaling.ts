/**
 * Changes the auto-scale policy of a replicated topic, and gives it back. A record in the state topic of the cluster keeps what the
 * topic had before. A merge threshold of 0 always counts as set by isthmus, because earlier releases kept no record.
 */
import { isDeepStrictEqual } from 'node:util';
import { checkVersion } from '../../../modules/errors.js';
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { TopicAdmin } from '../../../supervisor/ports/index.js';
import type { BrokerScaling, ScalingLimits, ScalingReport } from '../../../supervisor/ports/private/index.js';
import {
  type AutoScalePolicy,
  objectOf,
  type PulsarAdmin,
  plainName,
  resultOf,
  type Values,
  valuesOf,
} from '../admin/index.js';
import type { StateTopic } from '../state/index.js';
import { NO_MERGES } from './host.js';
import { type ScalingStatistics, scalingStatistics, thresholdsOf } from './scaling-report.js';

/** One member of the policy that isthmus has set. */
interface Change {
  /** The value that isthmus has set; two values while it replaces one. Any other value is the choice of an operator. */
  readonly set: readonly unknown[];
  /** The value that the topic had itself. */
  readonly own?: number | boolean;
  /** The value that the topic had inherited. The statistics no longer show it. */
  readonly inherited?: unknown;
}

type Changes = Readonly<Record<string, Change>>;

interface Found {
  readonly present: AutoScalePolicy;
  readonly stored: Changes;
  /** The stored changes that the policy still has. */
  readonly standing: Changes;
  /** The policy of the topic without the changes. */
  readonly own: AutoScalePolicy;
}

interface ScalingRecords {
  loadScaling(topic: string): Promise<unknown>;
  writeScaling(topic: string, record: object | undefined): Promise<void>;
}

interface ScaledCluster {
  readonly admin: PulsarAdmin;
  readonly state: StateTopic;
  readonly stateTopic: string;
}

const VERSION = 1;
/** Stops merges too, and leaves the thresholds visible in the statistics. */
const NO_DEPTH = { maxDagDepth: 0 };

export class PulsarScaling implements BrokerScaling {
  constructor(
    private readonly admin: PulsarAdmin,
    private readonly state: ScalingRecords,
    /** `tenant/namespace/name`. */
    private readonly topic: string,
  ) {}

  /** For commands, which must not create the state topic of a cluster that isthmus has never used. */
  static async open({ admin, state, stateTopic }: ScaledCluster, topic: string): Promise<PulsarScaling> {
    const found = await admin.persistentTopics(namespaceOf(plainName(stateTopic)));
    const hasState = found.type !== 'notFound' && resultOf(found).includes(stateTopic);
    const none = async () => undefined;
    return new PulsarScaling(admin, hasState ? state : { loadScaling: none, writeScaling: none }, topic);
  }

  async read(): Promise<ScalingReport> {
    const { policy, ...report } = await this.statistics(await this.find());
    return { ...report, settings: thresholdsOf(policy) };
  }

  async restrict(limits: ScalingLimits): Promise<void> {
    const found = await this.find();
    const { wanted, applied } = await this.wanted(found, limits);
    await this.change(found, wanted, applied);
  }

  /** Returns the members that `restrict` keeps set, and changes nothing. */
  async preview(limits: ScalingLimits): Promise<AutoScalePolicy> {
    return (await this.wanted(await this.find(), limits)).wanted;
  }

  /** Returns the policy of the topic without the changes of isthmus. */
  async ownPolicy(): Promise<AutoScalePolicy> {
    return (await this.find()).own;
  }

  /** Gives the policy back. Returns true if that has changed it. */
  async release(): Promise<boolean> {
    return this.change(await this.find(), {}, {});
  }

  private async find(): Promise<Found> {
    // A change writes the record first. Read in the other order, the change of another caller would look like that of an operator.
    const policy = await this.admin.autoScalePolicy(this.topic);
    const record = await this.state.loadScaling(this.topic);
    const present = (policy.type === 'notFound' ? undefined : resultOf(policy)) ?? {};
    const stored = parseChanges(record);
    const standing = Object.fromEntries(
      Object.entries(stored).filter(([name, { set }]) => set.includes(present[name])),
    );
    const own = Object.entries(present).flatMap(([name, value]) => {
      const before = name in standing || (name in NO_MERGES && value === 0) ? standing[name]?.own : value;
      return before === undefined ? [] : [[name, before] as const];
    });
    return { present, stored, standing, own: Object.fromEntries(own) };
  }

  /** Returns the statistics, with the policy that would apply without the standing changes. */
  private async statistics({ standing }: Found): Promise<ScalingStatistics> {
    const { admin, topic } = this;
    const statistics = resultOf(await admin.readTopic(topic, '/stats', scalingStatistics));
    if (Object.keys(standing).length === 0) return statistics;
    const namespace = valuesOf(
      resultOf(await admin.namespacePolicy(namespaceOf(topic), 'scalableTopicAutoScalePolicy')),
    );
    const hidden = Object.entries(standing).map(([name, { own, inherited }]) => [
      name,
      own ?? namespace[name] ?? inherited,
    ]);
    return { ...statistics, policy: { ...statistics.policy, ...Object.fromEntries(hidden) } };
  }

  private async wanted(
    found: Found,
    { mergesCold, cap }: ScalingLimits,
  ): Promise<{ wanted: AutoScalePolicy; applied: Values }> {
    const applied = mergesCold || cap ? (await this.statistics(found)).policy : {};
    const wanted: Record<string, number> = { ...(mergesCold ? NO_DEPTH : NO_MERGES) };
    if (cap === undefined) return { wanted, applied };
    const before = cap.isPartial && found.standing.maxSegments ? Number(found.present.maxSegments) : cap.maxSegments;
    const most = Math.min(before, cap.maxSegments);
    // A minimum above the maximum would make the policy invalid.
    for (const name of ['maxSegments', 'minSegments']) if (Number(applied[name]) > most) wanted[name] = most;
    return { wanted, applied };
  }

  /** The record is written first, and covers the policy before and after. So a crash between the calls loses no value. */
  private async change(
    { present, stored, standing, own }: Found,
    wanted: AutoScalePolicy,
    applied: Values,
  ): Promise<boolean> {
    const during = { ...standing };
    const after: Record<string, Change> = {};
    for (const [name, value] of Object.entries(wanted)) {
      if (name in NO_MERGES && own[name] === undefined) continue;
      const before = own[name] === undefined ? { inherited: applied[name] } : { own: own[name] };
      after[name] = { ...before, set: [value] };
      during[name] = { ...before, set: name in standing ? [...new Set([value, present[name]])] : [value] };
    }
    const policy = { ...own, ...wanted };
    const isChanged = !isDeepStrictEqual(policy, present);
    await this.write(stored, during);
    if (isChanged) resultOf(await this.admin.setAutoScalePolicy(this.topic, unlessEmpty(policy)));
    await this.write(during, after);
    return isChanged;
  }

  private async write(before: Changes, changes: Changes): Promise<void> {
    if (!isDeepStrictEqual(before, changes))
      await this.state.writeScaling(this.topic, unlessEmpty(changes) && { changes });
  }
}

/** Leaves the changes of isthmus out of the attributes of a topic, because a copy of the topic would keep them as its own. */
export function withOwnScaling(admin: TopicAdmin, cluster: ScaledCluster): TopicAdmin {
  const attributes: TopicAdmin['lookUps']['attributes'] = async (topic, kind, signal) => {
    const found = await admin.lookUps.attributes(topic, kind, signal);
    if (found.type !== 'found' || found.value.policies.autoScalePolicy === undefined) return found;
    const scaling = await PulsarScaling.open(cluster, `${topic.tenant}/${topic.namespace}/${topic.name}`);
    const { autoScalePolicy: _, ...others } = found.value.policies;
    const autoScalePolicy = unlessEmpty(await scaling.ownPolicy());
    return {
      ...found,
      value: { ...found.value, policies: { ...others, ...(autoScalePolicy && { autoScalePolicy }) } },
    };
  };
  return { ...admin, lookUps: { ...admin.lookUps, attributes } };
}

function parseChanges(record: unknown): Changes {
  if (record === undefined) return {};
  const { version, changes } = objectOf(record);
  checkVersion('the record of an auto-scale policy', version, VERSION);
  if (Object.values(objectOf(changes)).every((change) => Array.isArray(objectOf(change).set)))
    return changes as Changes;
  throw new Error('the record of the auto-scale policy in the state topic is damaged');
}

function unlessEmpty<T extends object>(value: T): T | undefined {
  return Object.keys(value).length === 0 ? undefined : value;
}
