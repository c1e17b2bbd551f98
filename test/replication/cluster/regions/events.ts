/** What can happen to one cluster in a step of a course. */
import { planParts } from '../../../../src/modules/re-batcher/index.js';
import { FULL_RANGE } from '../../../../src/modules/ring/index.js';
import type { ManualOperation } from '../../../../src/replication/convergence/index.js';
import type { Consumer } from './consumer.js';
import { Host, type Link } from './host.js';
import type { EventName } from './kinds.js';
import { hashesOf, KEYS, type Message, NO_KEY, TOPIC, textOf } from './messages.js';
import { completeSurvivors, rebuild, removeLost, repairLinks, sendCopies } from './operator.js';
import { deleteEarly, retain } from './retention.js';
import { type Replica, Site } from './site.js';
import type { World } from './world.js';

const BOUNDARIES = [0x4000, 0x8000, 0xc000];
/** A failover takes time, so that the next position is after the positions that it has lost. */
const FAILOVER_MS = 20;

export class Events implements Record<EventName, () => unknown> {
  constructor(
    private readonly world: World,
    private readonly host: Host,
  ) {}

  produce(): void {
    const { dice, clone } = this.world;
    const host = clone?.replication !== undefined && dice.oneIn(4) ? clone : this.host;
    for (let count = 1 + dice.below(2); count > 0; count--) this.#write(host);
  }

  read(): void {
    const consumer = this.#anyConsumer();
    consumer.begin(() => consumer.read(this.world.dice.pick([1, 2, 3, 5, 8, 100])));
  }

  /** The short page before the move can end between two parts of one batch. */
  move(): void {
    const { dice, consumers } = this.world;
    const consumer = dice.pick(consumers.filter(({ habit }) => habit === 'moves'));
    consumer?.begin(async () => {
      if (dice.oneIn(2)) await consumer.read(1);
      consumer.moveTo(this.host);
      if (dice.oneIn(2)) await consumer.read(100);
    });
  }

  joinOldToken(): void {
    const consumer = this.#anyConsumer();
    consumer.begin(async () => consumer.joinOldTokenOf(this.#anyConsumer()));
  }

  rewind(): void {
    const consumer = this.#anyConsumer();
    consumer.begin(async () => consumer.rewind());
  }

  takeToken(): void {
    for (const consumer of this.world.consumers) consumer.begin(() => consumer.takeToken());
  }

  follow(): void {
    for (const consumer of this.world.consumers) consumer.begin(() => consumer.follow(this.host));
  }

  /** The consumers read all, and enough time passes that batches become deletable. */
  async catchUp(): Promise<void> {
    const { world } = this;
    for (const consumer of world.consumers) consumer.begin(() => consumer.readAll());
    await world.time.pass(world.dice.ms(4_000));
    if (world.has('follow')) this.follow();
  }

  retain(): void {
    retain(this.world, this.host);
  }

  deleteEarly(): void {
    deleteEarly(this.world, this.host);
  }

  /** A merge happens only if each cluster asks for it. */
  changeLayout(): void {
    const { world, host } = this;
    const segment = world.dice.pick(host.site.layout?.active ?? []);
    if (world.layouts !== 'changing' || segment === undefined) return;
    const { segmentId, range } = segment;
    const splits = BOUNDARIES.filter(() => world.dice.oneIn(3));
    const operation = world.dice.pick<ManualOperation>([
      { type: 'split', segmentId },
      { type: 'rebucket', segmentId, splits },
      { type: 'merge', boundary: range.start || range.end + 1 },
    ]);
    for (const { name, replication } of operation.type === 'merge' ? world.survivors : [host]) {
      world.tell(`${name} asks for ${JSON.stringify(operation)}`);
      world.mayFail(replication?.changeLayout(TOPIC, operation));
    }
  }

  troubleNetwork(): void {
    const { dice, time } = this.world;
    const { peer, route } = this.#anyLink();
    const ms = dice.ms(6_000);
    const isCut = !dice.oneIn(3);
    route[isCut ? 'cutUntilMs' : 'lossyUntilMs'] = time.nowMs + ms;
    this.#tell(`loses ${isCut ? 'all' : 'some'} requests to ${peer.name} for ${ms} ms`);
  }

  /** The requests of a lost cluster can be late too. */
  deliverLate(): void {
    const { dice, hosts } = this.world;
    const sender = dice.pick(hosts) as Host;
    const { peer, route } = dice.pick(sender.links) as Link;
    this.world.tell(`${sender.name} has late requests to ${peer.name}`);
    route.deliverLate();
  }

  restart(): void {
    this.#tell('restarts');
    this.host.start();
  }

  beginLife(): void {
    this.#tell('begins a life');
    this.host.site.beginLife();
  }

  sendCopies(acceptGaps = false): void {
    const { world, host } = this;
    const { dice } = world;
    const signal = { aborted: false };
    if (dice.oneIn(4)) world.time.schedule(dice.ms(400), () => Object.assign(signal, { aborted: true }));
    const peer = dice.oneIn(2) ? undefined : this.#anyLink().peer.name;
    world.mayFail(sendCopies(world, host, this.#anyLink().peer.name, { peer, acceptGaps, signal }));
  }

  giveUpGaps(): void {
    this.sendCopies(true);
  }

  joinAtLatest(): void {
    const { world, host } = this;
    const link = host.links.find(({ state, peer }) => state === 'out' && peer.replication !== undefined);
    if (link === undefined) return;
    this.#tell(`adds ${link.peer.name} at the latest message`);
    world.count('joins at the latest message');
    for (const message of world.messages) if (message.origin === host.name) message.leftOutFor.add(link.peer.name);
    link.state = 'joiningAtLatest';
    host.addPeer(link);
  }

  changeRule(): void {
    const { world, host } = this;
    const link = this.#anyLink();
    if (link.state !== 'in' || link.rule === 'willExclude') return;
    link.rule = link.rule === 'admits' ? 'willExclude' : 'admits';
    link.hasEverExcluded = true;
    this.#tell(`${link.rule === 'admits' ? 'admits' : 'excludes'} ${link.peer.name}`);
    world.count('changes of a rule');
    for (const message of world.messages) if (message.origin === host.name) message.barred.delete(link.peer.name);
    host.addPeer(link);
  }

  keepReplica(): void {
    this.host.site.replicas.push(this.host.site.replica());
  }

  failOver(): Promise<void> {
    return this.#goBackTo(this.host.site.replicas.at(-1));
  }

  failOverBehind(): Promise<void> {
    const { world, host } = this;
    if (host.site.replicas.length > 0) {
      const ms = world.dice.ms(20_000);
      host.site.skewMs -= ms;
      world.forked.add(host.name);
      this.#tell(`moves its clock back by ${ms} ms`);
    }
    return this.failOver();
  }

  restore(): Promise<void> {
    return this.#goBackTo(this.world.dice.pick(this.host.site.replicas));
  }

  lose(): void {
    if (this.world.survivors.length <= 2) return;
    this.#tell('is lost');
    this.world.count('lost clusters');
    this.host.stop();
  }

  removeLost(): void {
    removeLost(this.world, this.host);
  }

  /** The producers do not wait for their messages to return. */
  async rebuild(): Promise<void> {
    rebuild(this.world, this.#lostOrThis());
    await this.world.time.pass(FAILOVER_MS);
  }

  async rebuildByTheBook(): Promise<void> {
    const { world } = this;
    const host = this.#lostOrThis();
    rebuild(world, host);
    await world.time.pass(FAILOVER_MS);
    await repairLinks(world);
    await completeSurvivors(world, host.name);
    world.clusterJudge.judgeEqual(host.name, [host]);
    world.count(
      'own messages that have returned',
      [...host.site.had].filter(({ origin }) => origin === host.name).length,
    );
  }

  /** Starts a copy of the store under the same name, or stops that copy. */
  clone(): void {
    const { world, host } = this;
    if (world.clone !== undefined) return world.clone.stop();
    const clone = new Host(new Site(host.name, world), world);
    clone.site.goBackTo(host.site.replica());
    for (const { peer, state } of host.links) clone.connect(peer, state);
    world.clone = clone;
    world.forked.add(host.name);
    this.#tell('gets a clone');
    world.count('clones');
    clone.start();
  }

  #write(host: Host): void {
    const { dice, messages, clone } = this.world;
    const { site, links, name: origin } = host;
    const { layout } = site;
    if (layout === undefined) return;
    const keys = Array.from(
      { length: 1 + dice.below(10) },
      () => (dice.oneIn(12) ? NO_KEY : dice.pick(KEYS)) as string,
    );
    const hashed = keys.map((key) => ({ key, ...hashesOf(key) }));
    const part = dice.pick(planParts(hashed, FULL_RANGE, { cluster: origin, active: layout.active }));
    if (part === undefined) return;
    const start = layout.segments.get(part.segmentId)?.range.start ?? 0;
    const peersWith = (has: (link: Link) => boolean) => new Set(links.filter(has).map(({ peer }) => peer.name));
    const known = [...site.had].filter((one) => one.origin === origin && one.key !== NO_KEY);
    const texts = part.messages.slice(0, 5).map(({ key, segmentHash = start }) => {
      const message: Message = {
        number: messages.length,
        origin,
        key,
        hash: segmentHash,
        atMs: site.now(),
        earlier: known.filter((one) => one.key === key),
        barred: peersWith(({ rule }) => rule === 'excludes'),
        leftOutFor: peersWith(({ state }) => state === 'joiningAtLatest'),
        ...(host === clone && { lostAt: 0 }),
      };
      messages.push(message);
      if (key !== NO_KEY) known.push(message);
      return textOf(message);
    });
    const hashes = part.messages.map(({ bucketHash }) => bucketHash);
    const stamp = this.world.hasStamps ? { min: Math.min(...hashes), max: Math.max(...hashes) } : undefined;
    site.store.produce(TOPIC, texts.join(','), part.segmentId, stamp);
    site.takeArrivals();
    host.replication?.wake(TOPIC, part.segmentId);
  }

  async #goBackTo(replica: Replica | undefined): Promise<void> {
    const { world, host } = this;
    if (replica === undefined) return;
    this.#tell(`goes back, and loses ${[...host.site.had.difference(replica.had)].map(textOf)}`);
    world.count('failovers and restores');
    host.site.goBackTo(replica);
    if (world.dice.oneIn(2)) this.restart();
    await world.time.pass(FAILOVER_MS);
  }

  #lostOrThis(): Host {
    return this.world.hosts.find(({ replication }) => replication === undefined) ?? this.host;
  }

  #anyConsumer(): Consumer {
    return this.world.dice.pick(this.world.consumers) as Consumer;
  }

  #anyLink(): Link {
    return this.world.dice.pick(this.host.links) as Link;
  }

  #tell(event: string): void {
    this.world.tell(`${this.host.name} ${event}`);
  }
}
