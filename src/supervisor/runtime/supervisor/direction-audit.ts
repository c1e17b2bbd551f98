/** Runs the continuous audit of one direction while its settings ask for it. The leader of the source cluster compares. */
import type { DirectionAudit } from '../../core/health/index.js';
import type { TopicSettings } from '../../core/selection/index.js';
import type { SupervisedTopic } from '../../ports/index.js';
import { Auditor, type AuditSettings } from '../audit/index.js';
import type { Context } from './context.js';
import type { DirectionPlace } from './types.js';

export interface AuditPlan {
  readonly source: SupervisedTopic;
  readonly destination: SupervisedTopic;
  /** Undefined if the direction is not audited. */
  readonly audit: (AuditSettings & { readonly isLeader: () => boolean }) | undefined;
}

export function auditOf(settings: TopicSettings, ttlMs: number, isLeader: () => boolean): AuditPlan['audit'] {
  const { audit, auditIntervalSeconds, auditBytesPerSecond: bytesPerSecond } = settings;
  return audit ? { intervalMs: auditIntervalSeconds * 1_000, bytesPerSecond, ttlMs, isLeader } : undefined;
}

export class SupervisedAudit {
  private plan: AuditPlan | undefined;
  private auditor: Auditor | undefined;

  constructor(
    private readonly context: Context,
    private readonly place: DirectionPlace,
  ) {}

  get status(): DirectionAudit | undefined {
    return this.auditor && { ...this.place, ...this.auditor.state() };
  }

  change(plan: AuditPlan | undefined): void {
    const hasSameTopics = plan?.source === this.plan?.source && plan?.destination === this.plan?.destination;
    this.plan = plan;
    if (plan?.audit === undefined || !hasSameTopics) {
      this.auditor?.stop();
      this.auditor = undefined;
    }
    if (plan?.audit === undefined) return;
    if (this.auditor !== undefined) return this.auditor.change(plan.audit);
    const { clock, random } = this.context;
    const { from, to } = this.place;
    const ports = async () => {
      if (!plan.source.audit) throw new Error(`the topic on ${from} has no \`audit\``);
      return plan.source.audit(plan.destination, to);
    };
    const isResponsible = () => this.plan?.audit?.isLeader() === true;
    this.auditor = new Auditor(
      { ports, isResponsible, codecs: () => this.context.codecs(), clock, random },
      plan.audit,
    );
  }
}
