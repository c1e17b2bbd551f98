/**
 * Decides which process owns a direction of a topic. All processes compute that from the list of live ones that the clusters give.
 * Among those nearest to the source, the highest hash of process and topic wins, so a process that comes or goes moves only its own
 * share. While their lists differ, a direction can have two owners, but never none. The claims on segments keep two apart.
 */

import { hashKey } from '../../../../modules/ring/index.js';
import { distanceOf } from '../../../core/routing/index.js';
import type { Direction, Selection } from '../../../core/selection/index.js';
import type { MeetProcesses, SupervisedCluster } from '../../../ports/index.js';
import type { Context } from '../context.js';

export class Shares {
  /** The topics that other processes want all processes to run. */
  called: ReadonlySet<string> = new Set();
  private key = '';
  private readonly views = new Map<string, ReturnType<MeetProcesses>>();
  /** The views and the leases, as far as owners depend on them. */
  private basis = '';

  constructor(
    private readonly context: Context,
    private readonly ready: ReadonlyMap<string, SupervisedCluster>,
    private readonly leads: (cluster: string) => boolean,
  ) {}

  get hasOthers(): boolean {
    return [...this.views.values()].some((view) => view?.others.size);
  }

  select({ topics, defaults }: Selection): void {
    const entries = Array.from(topics, ([entry, own]) => JSON.stringify([entry, own.directions ?? null]));
    const pairs = typeof defaults.directions === 'string' ? [defaults.directions] : defaults.directions.map(String);
    this.key = hashKey(JSON.stringify([pairs.sort(), entries.sort()])).toString(16);
    // Owners are now computed from views in which the others may have the old key. The next views can look like the last basis.
    this.basis = '';
  }

  /** Returns true if owners may have changed. */
  refresh(calls: readonly string[]): boolean {
    const { key, views, basis: before } = this;
    const own = { key, calls, nearCluster: this.context.options.nearCluster };
    const present = Array.from(this.ready, ([name, cluster]) => [name, cluster.meetProcesses?.(own)] as const);
    // A process that reads all its state topics again would otherwise take all topics for that time, and lose all its watches.
    if (present.some(([, view]) => view !== undefined) || !this.hasOthers)
      for (const [name, view] of present) views.set(name, view);
    this.called = new Set(
      present.flatMap(([, view]) => [...(view?.others.values() ?? [])].flatMap((one) => one.calls)),
    );
    this.basis = JSON.stringify(
      Array.from(views, ([name, view]) => [
        this.leads(name),
        view &&
          [...view.others].flatMap(([process, one]) => (one.key === key ? `${process} ${one.nearCluster}` : [])).sort(),
      ]),
    );
    return this.basis !== before;
  }

  owns(topic: string, [from, to]: Direction): boolean {
    if (this.context.options.sleepAfterMs === undefined) return false;
    if (this.context.clusters.get(from)?.sharesSegments !== true) return this.leads(from);
    // A process counts only if it reaches both clusters.
    const [view, other = view] = [from, to].flatMap((name) => this.views.get(name) ?? []);
    if (view === undefined) return true;
    const rank = (process: string, near: string | undefined) =>
      hashKey(`${process} ${topic}`) - distanceOf(near, { from, to }) * 2 ** 32;
    const own = rank(view.process, this.context.options.nearCluster);
    for (const [process, { key, nearCluster }] of view.others) {
      if (key === this.key && other?.others.has(process) && rank(process, nearCluster) > own) return false;
    }
    return true;
  }
}
