/** What can happen to one cluster in a round of a course. */
import { formatSourcePosition, type SourcePosition } from '../../../../src/modules/entry/index.js';
import { createLayout, type Segment } from '../../../../src/modules/layout/index.js';
import type { ClusterReplication } from '../../../../src/replication/index.js';
import { FORMAT } from '../stage.js';
import type { Host } from './host.js';
import type { Membership } from './membership.js';
import { isUpTo, POISON, type Written } from './site.js';
import { HOUR_MS, type World } from './world.js';

const KEYS = ['anna', 'ben', 'carla', 'dan', 'eve', 'lena'];
const BOUNDARIES = [0x4000, 0x8000, 0xc000];

export class Events {
  constructor(
    private readonly world: World,
    readonly host: Host,
  ) {}

  create(name = this.#anyTopic()): void {
    const { dice } = this.world;
    const { site } = this.host;
    if (site.idOf(name) !== undefined) return;
    const hasLayout = name.startsWith('split') || (name.startsWith('mixed') && dice.oneIn(2));
    const boundaries = dice.pick([[], [], [0x8000], [0x4000, 0x8000]]);
    const layout = hasLayout ? createLayout({ boundaries, buckets: 1 + dice.below(2), nowMs: site.now() }) : undefined;
    const { generation } = site.store.create(name, layout);
    this.#tell(`creates ${name} in generation ${generation}, ${hasLayout ? `cut at [${boundaries}]` : 'plain'}`);
    this.host.wake(name);
  }

  delete(name = this.#anyTopic()): void {
    if (this.host.site.idOf(name) === undefined) return;
    this.host.site.store.delete(name);
    this.host.site.deletedAtMs.set(name, this.world.time.nowMs);
    this.world.deleted.add(name);
    this.#tell(`deletes ${name}`);
    this.host.wake(name);
  }

  produce(name = this.#anyTopic(), hasPoison = false): void {
    const { dice, time, judge } = this.world;
    const { site, memberships } = this.host;
    const topic = site.idOf(name);
    if (topic === undefined) return;
    const segment = dice.pick(site.store.factsOf(name)?.layout?.active ?? []);
    const keys = KEYS.filter((key) => fits(key, segment) && !dice.oneIn(3));
    if (keys.length === 0) return;
    const number = judge.nextNumber;
    const messages = keys.map(
      (key, index) => `${key}=${number}${hasPoison && index === keys.length - 1 ? POISON : ''}`,
    );
    const segmentId = segment?.segmentId ?? 0;
    const position = site.store.produce(name, messages.join(','), segmentId);
    const place = { origin: site, topic, segmentId, position, life: site.store.life };
    const duties = new Map(memberships.map((one) => [one.peer, one.dutyOfNewWrite(place)]));
    const write: Written = { ...place, messages, number, atMs: time.nowMs, duties, skippedFor: new Set() };
    site.writes.push(write);
    judge.takeWrite(write);
    this.#tell(`writes ${messages} to ${name}, segment ${segmentId}, at ${formatSourcePosition(position)}`);
    write.wokenIn = this.host.wake(name, segmentId);
    if (dice.oneIn(judge.drops.isAtRisk(write) ? 2 : 6)) judge.waits.awaitWrite(this.host, write);
  }

  producePoison(): void {
    this.produce(this.#anyTopic(), true);
  }

  awaitOldWrite(): void {
    const write = this.world.dice.pick(this.host.site.writes);
    if (write !== undefined) this.world.judge.waits.awaitWrite(this.host, write);
  }

  awaitAll(): void {
    this.world.judge.waits.awaitAll(this.host);
  }

  /** A merge happens only if each cluster asks for it. */
  changeLayout(): void {
    const { dice, hosts, merged } = this.world;
    const name = this.#anyTopic();
    const segment = dice.pick(this.host.site.store.factsOf(name)?.layout?.active ?? []);
    if (segment === undefined) return;
    const { segmentId, range } = segment;
    const change = (host: Host, operation: Parameters<ClusterReplication<string>['changeLayout']>[1]) => {
      this.world.tell(`${host.site.name} asks for ${JSON.stringify(operation)} in ${name}`);
      this.#mayFail(host.replication?.changeLayout(name, operation));
    };
    const type = dice.pick(['split', 'split', 'rebucket', 'merge']);
    if (type === 'split') change(this.host, { type, segmentId });
    else merged.add(name);
    if (type === 'rebucket') change(this.host, { type, segmentId, splits: BOUNDARIES.filter(() => dice.oneIn(3)) });
    if (type !== 'merge' || range.start === 0) return;
    for (const host of hosts) if (!dice.oneIn(8)) change(host, { type, boundary: range.start });
  }

  /** Deletes all that the replication allows. */
  retain(): void {
    const { site, replication } = this.host;
    if (replication === undefined) return;
    for (const name of this.world.topics) {
      const topic = site.idOf(name);
      if (topic === undefined) continue;
      const segmentIds = site.segmentIdsOf(name);
      for (const segmentId of segmentIds) this.#trim(name, segmentId, replication.deletableUpTo(topic, segmentId));
      if (segmentIds.length > 1) this.#mayFail(this.#prune(replication, name));
    }
  }

  /** Deletes the batches up to a recent write, as a limit of age or size does. */
  deleteEarly(): void {
    const { site } = this.host;
    const last = this.world.dice.pick(site.writes.slice(-8));
    if (last === undefined || !site.keeps(last)) return;
    const { topic, segmentId, position } = last;
    const kept = site.keptIn(topic.name);
    site.store.trim(topic.name, position, segmentId);
    for (const write of kept) if (!site.keeps(write)) write.isDeletedEarly = true;
    this.host.takeDeletion(kept.filter((write) => !site.keeps(write)));
    for (const membership of this.host.memberships) membership.takeDeletion();
    this.#tell(`deletes ${topic.name}, segment ${segmentId}, up to ${formatSourcePosition(position)}, too early`);
  }

  crash(): void {
    if (this.host.replication === undefined) return;
    this.#tell('crashes');
    this.host.crash();
    if (!this.world.dice.oneIn(3)) this.start();
  }

  moveTopics(): void {
    const { dice, judge } = this.world;
    const [move, topic] = [dice.pick(['hand-over', 'hand-over', 'stop', 'kill']), this.#anyTopic()];
    this.host.moveTopics((nodes) => {
      this.#tell(move === 'hand-over' ? `hands ${topic} over` : `replaces a node after a ${move}`);
      judge.count(`moves by a ${move}`);
      if (move === 'hand-over') nodes.handOver(topic);
      else nodes.replaceOne(move === 'kill');
    });
  }

  start(): void {
    if (this.host.replication !== undefined) return;
    this.#tell('starts');
    this.host.start();
  }

  /** A store that has named no life so far begins to do so. */
  beginLife(): void {
    const { site } = this.host;
    site.beginLife();
    this.#tell(`begins the life ${site.store.life}`);
    this.world.judge.count('needless lives');
  }

  /** Starts a copy of the store, with the same configuration. Returns undefined while a peer joins or leaves. */
  clone(): Events | undefined {
    const { world, host } = this;
    if (!host.memberships.every(({ isSettled }) => isSettled)) return undefined;
    const clone = new Events(world, world.addClone(host));
    world.judge.count('clones');
    if (world.dice.oneIn(2)) clone.moveClock(true);
    clone.start();
    return clone;
  }

  /** Ends a clone for good. */
  stop(): void {
    if (this.host.replication === undefined) return;
    this.#tell('is stopped');
    this.host.crash();
  }

  /** Leaves a topic out of `listTopics` for a while. A join would not see that topic. */
  unlist(): void {
    const { site, memberships } = this.host;
    const name = this.#anyTopic();
    if (!site.lists(name) || memberships.some(({ state }) => state !== 'in')) return;
    const ms = this.#duration();
    site.store.unlisted.add(name);
    this.#tell(`does not list ${name} for ${ms} ms`);
    this.world.time.schedule(ms, () => site.relist(name));
  }

  /** Returns false if the cluster has no replica. The clock of that replica can be behind. */
  failOver(isBehind: boolean): boolean {
    const { dice, time } = this.world;
    const backToMs = this.host.site.failOver();
    if (backToMs === undefined) return false;
    this.#tell(`fails over, and loses ${(time.nowMs - backToMs) / 1000} s`);
    if (isBehind) this.#moveClockBy(-this.#clockStep());
    for (const membership of this.host.memberships) membership.takeFailover(backToMs);
    this.host.takeFailover();
    if (dice.oneIn(3)) this.crash();
    return true;
  }

  moveClock(mayGoBack: boolean): void {
    this.#moveClockBy(this.#clockStep() * (mayGoBack && this.world.dice.oneIn(2) ? -1 : 1));
  }

  troubleStore(): void {
    const { dice, time } = this.world;
    const { site } = this.host;
    const ms = this.#duration();
    const untilMs = time.nowMs + ms;
    const trouble = dice.pick(['down', 'flaky', 'flaky', 'failing', 'hanging']);
    const topic = this.#anyTopic();
    if (trouble === 'down') site.downUntilMs = untilMs;
    else if (trouble === 'flaky') site.flakyUntilMs = untilMs;
    else if (time.nowMs >= (site.broken?.untilMs ?? 0)) site.broken = { topic, untilMs, hangs: trouble === 'hanging' };
    else return;
    this.#tell(`has a store that is ${trouble}${trouble.endsWith('ing') ? ` in ${topic}` : ''} for ${ms} ms`);
  }

  troubleNetwork(): void {
    const { peer, route } = this.#anyMembership();
    const ms = this.#duration();
    const isCut = this.world.dice.oneIn(3);
    route[isCut ? 'cutUntilMs' : 'lossyUntilMs'] = this.world.time.nowMs + ms;
    this.#tell(`loses ${isCut ? 'all' : 'some'} requests to ${peer.name} for ${ms} ms`);
  }

  deliverLate(): void {
    const { peer, route } = this.#anyMembership();
    this.#tell(`has late requests to ${peer.name}`);
    route.deliverLate();
  }

  /** Pauses a peer or a topic, and resumes it after a while. */
  pause(): void {
    const { dice, time } = this.world;
    const { peer } = this.#anyMembership();
    const topic = dice.oneIn(2) ? undefined : this.#anyTopic();
    const ms = this.#duration();
    this.#tell(`pauses ${topic ?? 'all topics'} for ${peer.name} for ${ms} ms`);
    this.#mayFail(this.host.replication?.pause(peer.name, topic));
    time.schedule(ms, () => this.#mayFail(this.host.replication?.resume(peer.name, topic)));
  }

  resumeAll(): void {
    const { replication } = this.host;
    for (const { peer, state, topics } of replication?.status().peers ?? []) {
      if (state === 'paused') this.#mayFail(replication?.resume(peer));
      else if (topics.paused > 0) for (const name of this.world.topics) this.#mayFail(replication?.resume(peer, name));
    }
  }

  joinAny(): void {
    const membership = this.#anyMembership();
    if (!membership.isOverlooked) this.join(membership);
  }

  join(membership: Membership): void {
    const { replication } = this.host;
    if (replication === undefined || membership.state !== 'out') return;
    const startAt = this.world.dice.pick(['earliest', 'latest'] as const);
    this.#tell(`adds ${membership.peer.name} at the ${startAt} message`);
    membership.join(replication, startAt);
  }

  leave(): void {
    const { replication } = this.host;
    const membership = this.#anyMembership();
    if (replication === undefined || !membership.mayLeave || this.host.site.store.unlisted.size > 0) return;
    this.#tell(`removes ${membership.peer.name}`);
    membership.leave(replication);
  }

  changeRule(): void {
    this.#toggle(this.#anyMembership(), this.#anyTopic());
  }

  admitAll(): void {
    for (const membership of this.host.memberships) {
      for (const topic of membership.rule.excluded) this.#toggle(membership, topic);
    }
  }

  changeStrictness(): void {
    const { site } = this.host;
    site.isStrict = !site.isStrict;
    this.#tell(site.isStrict ? 'rejects poison' : 'accepts poison');
  }

  skipBlocked(): void {
    const { replication } = this.host;
    for (const batch of replication?.status().peers.flatMap(({ blocked }) => blocked) ?? []) {
      this.#tell(`skips ${batch.position} of ${batch.topic.name} for ${batch.peer}`);
      this.world.judge.takeSkip(this.host, batch);
      this.#mayFail(replication?.skip(batch));
    }
  }

  /** Without a running process, the next start has the new rule. */
  #toggle(membership: Membership, topic: string): void {
    const { rule, peer } = membership;
    rule.toggle(topic);
    this.#tell(`${rule.excludes(topic) ? 'excludes' : 'admits'} ${topic} for ${peer.name}`);
    this.world.judge.count('changes of a rule');
    const { given } = membership;
    const { replication } = this.host;
    if (given === undefined || replication === undefined) return;
    rule.unconfirmed.add(topic);
    const confirm = () => {
      rule.takeStored();
      rule.unconfirmed.delete(topic);
    };
    this.#mayFail(replication.addPeer(peer.name, given).then(confirm));
  }

  #trim(name: string, segmentId: number, upTo: SourcePosition | undefined): void {
    const { judge, time } = this.world;
    const { site, memberships } = this.host;
    const [first] = site.store.batches(name, segmentId);
    if (upTo === undefined || first === undefined || !isUpTo(first.position, upTo)) return;
    const kept = site.keptIn(name);
    site.store.trim(name, upTo, segmentId);
    this.#tell(`deletes ${name}, segment ${segmentId}, up to ${formatSourcePosition(upTo)}, as allowed`);
    for (const write of kept) if (!site.keeps(write)) judge.takeRelease(this.host, write, time.nowMs);
    this.host.takeDeletion(kept.filter((write) => !site.keeps(write)));
    for (const membership of memberships) membership.takeDeletion();
    judge.count('allowed deletions');
  }

  async #prune(replication: ClusterReplication<string>, name: string): Promise<void> {
    const { judge, time } = this.world;
    const askedAtMs = time.nowMs;
    const kept = this.host.site.keptIn(name);
    const segmentIds = () => new Set(this.host.site.store.factsOf(name)?.layout?.segments.keys());
    const before = segmentIds();
    const ids = await replication
      .pruneSegments(name, () => true)
      .catch((error) => {
        // The call can fail after its commit.
        if (!before.isSubsetOf(segmentIds()))
          for (const membership of this.host.memberships) membership.takePruning(name);
        throw error;
      });
    if (ids.length === 0) return;
    this.#tell(`has pruned the segments ${ids} of ${name}`);
    const pruned = kept.filter(({ segmentId, isUndone }) => ids.includes(segmentId) && !isUndone);
    this.host.takeDeletion(pruned);
    for (const write of pruned) judge.takeRelease(this.host, write, askedAtMs);
    for (const membership of this.host.memberships) membership.takePruning(name);
    judge.count('prunings');
  }

  /** Most events meet in a few topics. */
  #anyTopic(): string {
    const { dice, topics } = this.world;
    return dice.pick(dice.oneIn(4) ? topics : topics.slice(0, 3)) as string;
  }

  #anyMembership() {
    return this.world.dice.pick(this.host.memberships) as Membership;
  }

  #clockStep(): number {
    const { dice } = this.world;
    return dice.pick([dice.below(5_000), dice.below(HOUR_MS)]);
  }

  #moveClockBy(ms: number): void {
    this.host.site.skewMs += ms;
    this.host.site.hasClockJumped ||= ms >= 4 * 60_000;
    if (ms < 0) this.host.site.hasClockGoneBack = true;
    this.#tell(`moves its clock by ${ms} ms`);
  }

  #duration(): number {
    return this.world.dice.ms(this.world.dice.oneIn(8) ? 100_000 : 8_000);
  }

  #mayFail(call: Promise<unknown> | undefined): void {
    call?.catch((error: Error) => this.world.judge.takeFailedCall(this.host, error));
  }

  #tell(event: string): void {
    this.world.tell(`${this.host.site.label} ${event}`);
  }
}

function fits(key: string, segment: Segment | undefined): boolean {
  const { start = 0, end = Infinity } = segment?.range ?? {};
  return FORMAT.decode(key).every(({ segmentHash = 0 }) => start <= segmentHash && segmentHash <= end);
}
