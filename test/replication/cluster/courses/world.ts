/** Three clusters, their topics and their networks. Each course has its own mix of faults, so that rare events are not drowned. */
import { Time } from '../../send-queue/loop/stage.js';
import { Dice } from './dice.js';
import { Host, type Replicate } from './host.js';
import { Judge } from './judge.js';
import { Membership } from './membership.js';
import { Route } from './route.js';
import { namesTopic } from './rule.js';
import { Site } from './site.js';
import type { Switch } from './switches.js';

export const HOUR_MS = 3_600_000;
const CLUSTERS = ['east', 'west', 'north'];

export class World {
  readonly time = new Time();
  readonly dice: Dice;
  readonly judge = new Judge(this);
  readonly hosts: Host[];
  /** A clone sends to the peers of its original, and no cluster sends to it. A course has at most one. */
  clone: Host | undefined;
  /** Whether the stores name their lives from the start, from some round on, or never. */
  readonly lives: 'always' | 'later' | 'never';
  /** The name says whether a topic has a layout: on no cluster, on each cluster, or as its creator likes. */
  readonly topics: string[];
  /** The names whose topic was deleted on some cluster, and the names for which a merge was requested. */
  readonly deleted = new Set<string>();
  readonly merged = new Set<string>();
  readonly story: string[] = [];
  readonly #startMs: number;
  /** Chooses the stores that name their changes, without a draw from `dice`. */
  readonly #changesDice: Dice;

  constructor(
    seed: number,
    private readonly replicate: Replicate,
    private readonly without: readonly Switch[],
    readonly hasNodes: boolean,
  ) {
    const { time } = this;
    const dice = new Dice(seed);
    this.dice = dice;
    this.#changesDice = new Dice(seed + 2 ** 31);
    // A clock can be set back.
    time.nowMs = 100 * HOUR_MS;
    this.#startMs = time.nowMs;
    const count = dice.oneIn(30) ? 40 + dice.below(20) : 3 + dice.below(5);
    const kind = () => dice.pick(['plain', 'plain', 'split', 'split', 'split', 'mixed']);
    this.topics = Array.from({ length: count }, (_, index) => `${kind()}-${index}`);
    const lives = dice.pick(['always', 'always', 'always', 'always', 'later', 'never'] as const);
    this.lives = !this.isOn('lives') ? 'never' : this.isOn('lifeless') ? lives : 'always';

    this.hosts = CLUSTERS.map((name) => {
      const without = (['lastPosition', 'backlog'] as const).filter(() => dice.oneIn(2));
      const namesChanges = this.#changesDice.oneIn(2) && this.isOn('changes');
      const site = new Site(name, time, dice, { without, keepsRecords: dice.oneIn(4), namesChanges });
      site.isSlow = dice.oneIn(2);
      site.skewMs = dice.oneIn(2) ? 0 : dice.below(2 * HOUR_MS) - HOUR_MS;
      if (this.lives === 'always') site.beginLife();
      const host = this.#hostOf(site);
      host.hasSecondProcess = dice.oneIn(3);
      return host;
    });
    const hasLateJoins = dice.oneIn(3);
    for (const host of this.hosts) {
      for (const other of this.hosts.filter((one) => one !== host)) {
        const isGiven = !hasLateJoins || dice.oneIn(2);
        const membership = new Membership(host.site, other.site, this.#routeTo(other.site), time, isGiven);
        membership.isOverlooked = !isGiven && dice.oneIn(3) && this.isOn('forgottenPeers');
        membership.isDeclared = !isGiven && dice.oneIn(4);
        this.#judgeRequests(membership);
        host.memberships.push(membership);
      }
    }
  }

  /** The hosts of the clusters, and the clone while it runs. */
  get senders(): Host[] {
    return this.clone?.replication === undefined ? this.hosts : [...this.hosts, this.clone];
  }

  get elapsedMs(): number {
    return this.time.nowMs - this.#startMs;
  }

  isOn(name: Switch): boolean {
    return !this.without.includes(name);
  }

  addClone({ site, memberships }: Host): Host {
    const clone = this.#hostOf(site.clone());
    clone.memberships.push(...memberships.map((one) => one.cloneFor(clone.site, this.#routeTo(one.peer))));
    for (const membership of clone.memberships) this.#judgeRequests(membership);
    this.clone = clone;
    return clone;
  }

  tell(event: string): void {
    this.story.push(`${(this.elapsedMs / 1000).toFixed(2)} s: ${event}`);
  }

  /** Each job with messages has the name of their topic. */
  #judgeRequests(membership: Membership): void {
    const { source, peer, route, rule } = membership;
    route.onSend = ({ header, batches }) => {
      // After a join at the latest message, a request with batches waits for a read of the store. So does `addPeer`.
      const canBeOlder = batches.length > 0 && membership.given?.startAt === 'latest';
      for (const name of rule.excluded.filter((one) => namesTopic(header, one))) {
        if (canBeOlder && rule.unconfirmed.has(name)) continue;
        this.judge.complain(`a request has an excluded name: ${name}, from ${source.label} to ${peer.name}`);
      }
    };
  }

  #hostOf(site: Site): Host {
    const { time, dice, replicate, judge, hasNodes } = this;
    const host = new Host(site, { time, dice, replicate, listener: judge, hasNodes });
    const wakes = dice.pick(['always', 'always', 'always', 'sometimes', 'never'] as const);
    const reliesOnChanges = site.store.changes !== undefined && !this.#changesDice.oneIn(3);
    if (this.isOn('unwoken')) host.wakes = reliesOnChanges ? 'never' : wakes;
    return host;
  }

  #routeTo(peer: Site): Route {
    const { receive } = this.hosts.find(({ site }) => site === peer) as Host;
    const route = new Route(this.time, this.dice, receive);
    route.mostDelayMs = this.dice.pick([0, 40, 300]);
    return route;
  }
}
