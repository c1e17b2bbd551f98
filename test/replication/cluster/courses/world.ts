/** Three clusters, their topics and their networks. Each course has its own mix of faults, so that rare events are not drowned. */
import { Time } from '../../send-queue/loop/stage.js';
import { Dice } from './dice.js';
import { Host, type Replicate } from './host.js';
import { Judge } from './judge.js';
import { Membership } from './membership.js';
import { Route } from './route.js';
import { Site } from './site.js';

export const HOUR_MS = 3_600_000;
const CLUSTERS = ['east', 'west', 'north'];

export class World {
  readonly time = new Time();
  readonly dice: Dice;
  readonly judge = new Judge(this);
  readonly hosts: Host[];
  /** The name says whether a topic has a layout: on no cluster, on each cluster, or as its creator likes. */
  readonly topics: string[];
  /** The names whose topic was deleted on some cluster, and the names for which a merge was requested. */
  readonly deleted = new Set<string>();
  readonly merged = new Set<string>();
  readonly story: string[] = [];
  readonly #startMs: number;

  constructor(seed: number, replicate: Replicate) {
    const { time, judge } = this;
    const dice = new Dice(seed);
    this.dice = dice;
    // A clock can be set back.
    time.nowMs = 100 * HOUR_MS;
    this.#startMs = time.nowMs;
    const count = dice.oneIn(30) ? 40 + dice.below(20) : 3 + dice.below(5);
    const kind = () => dice.pick(['plain', 'plain', 'split', 'split', 'split', 'mixed']);
    this.topics = Array.from({ length: count }, (_, index) => `${kind()}-${index}`);

    this.hosts = CLUSTERS.map((name) => {
      const without = (['lastPosition', 'backlog'] as const).filter(() => dice.oneIn(2));
      const site = new Site(name, time, dice, { without, keepsRecords: dice.oneIn(4) });
      site.isSlow = dice.oneIn(2);
      site.skewMs = dice.oneIn(2) ? 0 : dice.below(2 * HOUR_MS) - HOUR_MS;
      const host = new Host(site, { time, dice, replicate, listener: judge });
      host.hasSecondProcess = dice.oneIn(3);
      host.forgetsToWake = dice.oneIn(4);
      return host;
    });
    const hasLateJoins = dice.oneIn(3);
    for (const host of this.hosts) {
      for (const other of this.hosts.filter((one) => one !== host)) {
        const route = new Route(time, dice, other.receive);
        route.mostDelayMs = dice.pick([0, 40, 300]);
        host.memberships.push(new Membership(host.site, other.site, route, time, !hasLateJoins || dice.oneIn(2)));
      }
    }
  }

  get elapsedMs(): number {
    return this.time.nowMs - this.#startMs;
  }

  tell(event: string): void {
    this.story.push(`${(this.elapsedMs / 1000).toFixed(2)} s: ${event}`);
  }
}
