/** The process of one cluster, with its links and its rules. */
import {
  type ClusterReplication,
  type ClusterReport,
  type Peer,
  type Receive,
  replicateCluster,
} from '../../../../src/replication/index.js';
import { Nodes } from '../courses/nodes.js';
import { Route } from '../courses/route.js';
import { FORMAT, messagesIn, TOPIC } from './messages.js';
import type { Site } from './site.js';
import type { World } from './world.js';

export interface Link {
  readonly peer: Host;
  readonly route: Route;
  state: 'out' | 'joiningAtLatest' | 'in';
  /** An exclusion binds once `addPeer` has resolved. */
  rule: 'admits' | 'willExclude' | 'excludes';
  /** By its rule, or because the peer was no member. */
  hasEverExcluded: boolean;
  /** The `setbacks` of the store at the last `removePeer`. Undefined if the cluster had no sign of the peer then. */
  removedAfterSetbacks?: number | undefined;
}

export class Host {
  readonly links: Link[] = [];
  /** Undefined while the cluster is lost. */
  replication: ClusterReplication<string> | undefined;
  hasReportedTrimmed = false;
  hadTopicAtRemoval = true;
  #signal = { aborted: false };
  readonly #nodes: Nodes | undefined;

  constructor(
    readonly site: Site,
    private readonly world: World,
  ) {
    const { time, dice, hasNodes } = world;
    const onFailure = (error: Error) => this.#takeEnd(error);
    this.#nodes = hasNodes ? new Nodes(site, { time, dice, replicate: replicateCluster, onFailure }) : undefined;
  }

  get name(): string {
    return this.site.name;
  }

  readonly receive: Receive<string> = async (request) => {
    if (this.replication === undefined) throw new Error(`${this.name} is lost`);
    const { site, world } = this;
    for (const message of messagesIn(world.messages, request.batches)) {
      if (message.origin !== request.from) site.refilledOrigins.add(message.origin);
      else {
        site.offered.add(message);
        if (!site.had.has(message) && !world.hostOf(message.origin).site.had.has(message)) world.lateArrivals++;
      }
    }
    return this.replication.receive(request);
  };

  connect(peer: Host, state: Link['state']): void {
    const { time, dice, messages, clusterJudge } = this.world;
    const route = new Route(time, dice, peer.receive);
    const link: Link = { peer, route, state, rule: 'admits', hasEverExcluded: state === 'out' };
    route.mostDelayMs = dice.pick([0, 0, 40, 200]);
    route.onSend = ({ batches }) => clusterJudge.judgeRequest(this, link, messagesIn(messages, batches));
    this.links.push(link);
  }

  linkTo(name: string): Link | undefined {
    return this.links.find(({ peer }) => peer.name === name);
  }

  isExcluding({ name }: Host): boolean {
    return (this.linkTo(name)?.rule ?? 'admits') !== 'admits';
  }

  start(): void {
    const { site, world } = this;
    this.stop();
    this.#signal = { aborted: false };
    const members = this.links.filter(({ state }) => state !== 'out');
    const peers = Object.fromEntries(members.map((link) => [link.peer.name, this.#peerOf(link)]));
    const options = {
      cluster: site.name,
      format: FORMAT,
      wait: world.time.wait,
      now: site.now,
      onError: (report: ClusterReport) => this.#takeReport(report),
      signal: this.#signal,
      maxReplicaLagMs: 0,
      maxRequestBytes: world.maxRequestBytes,
    };
    this.replication = this.#nodes?.start(peers, options) ?? replicateCluster(site.store, peers, options);
    this.replication.done.catch((error: Error) => this.#takeEnd(error));
    for (const link of members) {
      if (link.state === 'joiningAtLatest' || link.rule === 'willExclude') this.addPeer(link);
    }
  }

  stop(): void {
    this.#signal.aborted = true;
    this.#nodes?.killAll();
    this.replication = undefined;
  }

  /** With two nodes, the topic goes to the other node, or a node is replaced. */
  moveTopic(): void {
    if (this.#nodes === undefined || this.replication === undefined) return;
    const move = this.world.dice.pick(['hand-over', 'stop', 'kill']);
    this.world.tell(`${this.name} has a ${move} among its nodes`);
    if (move === 'hand-over') this.#nodes.handOver(TOPIC);
    else this.#nodes.replaceOne(move === 'kill');
  }

  /** Gives the replication the present state and rule of the link. */
  addPeer(link: Link): void {
    const { state, rule } = link;
    const confirm = (): void => {
      if (state === 'joiningAtLatest' && link.state === state) link.state = 'in';
      if (rule === 'willExclude' && link.rule === rule) link.rule = 'excludes';
    };
    this.world.mayFail(this.replication?.addPeer(link.peer.name, this.#peerOf(link)).then(confirm));
  }

  #peerOf({ route, state, rule }: Link): Peer<string> {
    return {
      send: route.send,
      startAt: state === 'joiningAtLatest' ? 'latest' : 'earliest',
      topics: this.world.has('changeRule') ? () => rule === 'admits' : undefined,
    };
  }

  #takeEnd(error: Error): void {
    this.world.complain(`${this.name} has ended: ${error.stack}`);
  }

  #takeReport({ code, peer, message }: ClusterReport): void {
    this.hasReportedTrimmed ||= code === 'trimmed';
    this.world.tell(`  ${this.name} reports ${code} for ${peer}: ${message}`);
  }
}
