/** Calls `untilCopied` and `untilAllCopied`, and judges the moment and the way in which each call ends. */
import type { Host } from './host.js';
import type { Site, Written } from './site.js';
import type { World } from './world.js';

/** `untilCopied` trusts a confirmation that arrives after its call. A failover can happen while that response is on its way. */
const RESPONSE_MS = 1_000;

export class Waits {
  readonly #pending = new Set<{ readonly text: string }>();

  constructor(private readonly world: World) {}

  get pending(): string[] {
    return [...this.#pending].map(({ text }) => text);
  }

  awaitWrite(host: Host, write: Written): void {
    const { judge } = this.world;
    const { site, replication } = host;
    if (replication === undefined) return;
    const { options, peers } = this.#choosePeers(host);
    const risk = judge.drops.isAtRisk(write) ? ' at a used position' : '';
    const text = `untilCopied${risk} of ${write.messages} in ${write.topic.name}, from ${site.label} to ${options.peer ?? 'all'}`;
    const sinceMs = this.world.time.nowMs - RESPONSE_MS;
    const isJudged = () => (this.world.isOn('drops') ? !judge.drops.hasDouble(write) : !judge.drops.isAtRisk(write));
    const isAwaited = (peer: Site) => options.peer !== undefined || !host.ruleFor(peer)?.excludes(write.topic.name);
    const isEarly = () => isJudged() && peers().some((peer) => isAwaited(peer) && !peer.hasHadCopyOf(write, sinceMs));
    const mayReject = () => {
      const isGone = !site.keeps(write) || site.failedOverAtMs !== undefined;
      if (judge.drops.isInDoubt(write) || site.hasUnlisted(write.topic.name, sinceMs)) return true;
      return isGone || host.memberships.some(({ peer }) => !judge.isOwed(write, peer));
    };
    this.#watch(host, text, replication.untilCopied(write, options), { isEarly, mayReject });
  }

  awaitAll(host: Host): void {
    const { judge } = this.world;
    const { site, replication } = host;
    if (replication === undefined) return;
    const { options, peers } = this.#choosePeers(host);
    const writes = site.writes.filter(({ topic }) => site.hasTopic(topic) && site.lists(topic.name));
    const text = `untilAllCopied after write ${judge.nextNumber - 1}, from ${site.label} to ${options.peer ?? 'all'}`;
    const sinceMs = this.world.time.nowMs;
    // The deletion of a topic ends the wait for its writes, even if a failover then brings the topic back.
    const isKept = ({ topic }: Written) => (site.deletedAtMs.get(topic.name) ?? 0) < sinceMs;
    // A topic can leave the list before the replication has ever read it there.
    const known = new Set(this.world.topics.filter((name) => replication.topicStatus(name) !== undefined));
    const isVisible = ({ topic }: Written) => known.has(topic.name) || !site.hasUnlisted(topic.name, sinceMs);
    const awaited = () => writes.filter((write) => isKept(write) && isVisible(write));
    const isEarly = () =>
      peers().some((peer) => awaited().some((one) => judge.isOwed(one, peer) && !peer.hasHadCopyOf(one, sinceMs)));
    const mayReject = () => {
      if (options.peer !== undefined && peers().length === 0) return true;
      if (judge.drops.hasRiskIn(site) || host.hasNewStartFor(options.peer)) return true;
      return this.world.topics.some((name) => site.hasUnlisted(name, sinceMs - RESPONSE_MS));
    };
    this.#watch(host, text, replication.untilAllCopied(options), { isEarly, mayReject });
  }

  /** A wait is for the peers that are members from its start to its end. */
  #choosePeers({ memberships }: Host) {
    const members = memberships.filter(({ state }) => state === 'in').map((one) => ({ one, sinceMs: one.joinedAtMs }));
    const chosen = this.world.dice.oneIn(2) ? this.world.dice.pick(members) : undefined;
    const peers = () =>
      (chosen === undefined ? members : [chosen])
        .filter(({ one, sinceMs }) => one.state === 'in' && one.joinedAtMs === sinceMs)
        .map(({ one }) => one.peer);
    return { options: { peer: chosen?.one.peer.name }, peers };
  }

  #watch(host: Host, text: string, call: Promise<void>, rules: { isEarly(): boolean; mayReject(): boolean }): void {
    const { world } = this;
    const { replication } = host;
    const wait = { text };
    this.#pending.add(wait);
    world.tell(`${text} begins`);
    const onResolved = () => {
      world.judge.count('resolved waits');
      if (rules.isEarly()) world.judge.complain(`a wait has ended early: ${text}`);
    };
    const onRejected = (error: Error) => {
      if (host.replication !== replication || rules.mayReject()) return;
      world.judge.complain(`a wait has failed without a reason: ${text}: ${error.message}`);
    };
    call.then(onResolved, onRejected).finally(() => this.#pending.delete(wait));
  }
}
