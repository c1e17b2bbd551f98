/**
 * The controller of one topic. It exists only while the shapes differ or a request waits, and a little longer. It does one piece of work at
 * a time, and begins a new term whenever the store contradicts its memory, so that the peers accept its state at once.
 */

import { IsthmusError, show } from '../../../modules/errors.js';
import { type Shape, shapeOf } from '../../../modules/join-lattice/index.js';
import { NO_MARKS, type PeerState, uniteMarks } from '../../../modules/merge-rule/internal.js';
import {
  type ControllerStatus,
  controllerStatus,
  type ExchangeResult,
  type ManualOperation,
} from '../../convergence/index.js';
import type { TopicId, TopicWrites } from '../store.js';
import { hasMarks } from './decisions.js';
import { type Difference, Differences } from './differences.js';
import { type ExchangeOutcome, type Exchanges, fixedLayout } from './exchanges.js';
import type { LayoutsOptions } from './options.js';
import type { StoreCalls } from './store-calls.js';
import { Conflict, putRecord, readChangeable, readStored, type Stored } from './stored.js';
import { type Push, Term, type TermEvent, type TermOwner } from './term.js';

/** How often a request is tried, if other changes of the layout keep coming first. */
const REQUEST_ATTEMPTS = 5;

/** What all controllers share. */
export interface Surroundings {
  readonly options: LayoutsOptions;
  readonly calls: StoreCalls;
  readonly exchanges: Exchanges;
  /** The stored peers whose rules do not exclude the topic, also those that are absent or paused. */
  peers(topic: string): readonly string[];
  /** Resolves once the peers are known. Until then, a merge would wait for no peer. */
  readonly ready: Promise<void>;
  onEnd(name: string): void;
}

interface Description {
  readonly generation: number;
  /** Undefined if the peer cannot converge. */
  readonly shape: Shape | undefined;
}

export class Controller implements TermOwner {
  #running: { readonly term: Term; readonly differences: Differences } | undefined;
  /** The descriptions that wait for their turn, by peer. */
  readonly #descriptions = new Map<string, Description>();
  #lastTurn: Promise<unknown>;
  #turns = 0;
  #isCheckDue = false;
  #isRetryDue = false;
  #failures = 0;
  /** A peer must find the same term when it repeats its exchange. So a controller ends only after a whole minute without use. */
  #wasUsed = false;

  constructor(
    private readonly shared: Surroundings,
    private readonly name: string,
  ) {
    this.#lastTurn = shared.ready;
  }

  get status(): ControllerStatus | undefined {
    const term = this.#running?.term;
    return term !== undefined && this.#hasWork ? controllerStatus(term.state, term.nowMs) : undefined;
  }

  differenceTo(peer: string): Difference | undefined {
    return this.#running?.differences.of(peer);
  }

  /** Compares the controller with the store, the peers and their descriptions. */
  check(): void {
    if (this.#isCheckDue) return;
    this.#isCheckDue = true;
    this.#inBackground(async () => {
      this.#isCheckDue = false;
      await this.#refresh(this.#descriptions.size > 0);
      await this.#takeDescriptions();
      this.#failures = 0;
    });
  }

  described(peer: string, description: Description): void {
    const running = this.#running;
    const isKnown = running?.term.topic.generation === description.generation;
    if (isKnown && running.differences.knows(peer, description.shape)) return;
    this.#descriptions.set(peer, description);
    this.check();
  }

  /** Ends the work on this generation. */
  forget({ generation }: TopicId): void {
    this.#inBackground(async () => {
      if (this.#running?.term.topic.generation === generation) this.#running = undefined;
    });
  }

  operate(operation: ManualOperation): Promise<void> {
    return this.#inTurn(async () => {
      for (let attempt = 1; ; attempt++) {
        const term = await this.#refresh(true);
        if (term === undefined) {
          const rule = 'the topic must exist with a stored layout of ranges, and the store must have saveLayout';
          throw new IsthmusError('invalidOperation', `the layout of ${show(this.name)} cannot change: ${rule}`);
        }
        try {
          return await term.request({ type: 'manual', operation });
        } catch (error) {
          if (error instanceof Conflict && attempt < REQUEST_ATTEMPTS) continue;
          // A transaction that has failed may still have taken effect.
          this.check();
          throw error;
        }
      }
    });
  }

  answer({ name, generation }: TopicId, state: PeerState, from: string): Promise<ExchangeResult> {
    return this.#inTurn(async () => {
      this.#wasUsed = true;
      await this.#refresh(true);
      const term = await this.#overtake(state);
      if (term === undefined && this.shared.exchanges.isFixed(name, this.shared.options.cluster))
        return fixedLayout(name);
      if (term?.topic.generation !== generation) throw new Error('the topic has been deleted meanwhile');
      return { topic: name, ...(await this.#hear(term, from, { type: 'pushed', requestId: 0, from, state })) };
    });
  }

  onPush(term: Term, push: Push): void {
    const { options, exchanges } = this.shared;
    options.clock.start(async () => {
      const outcome = await exchanges.send(push.peer, term.topic, push.state);
      this.#during(term, () => this.#takeOutcome(term, push, outcome));
    });
  }

  onTimer(term: Term): void {
    this.#during(term, () => term.handle({ type: 'tick' }));
  }

  onReload(term: Term): void {
    this.#during(term, async () => {
      const wasUsed = this.#wasUsed;
      this.#wasUsed = false;
      if (this.#hasWork) await resync(await this.#refresh(true));
      else if (!wasUsed) this.#running = undefined;
    });
  }

  onFailure(cause: unknown): void {
    const { clock } = this.shared.options;
    if (this.#failures === 0 && !(cause instanceof Conflict)) {
      clock.report('callFailed', 'the convergence of the layout has failed', { topic: this.name, cause });
    }
    if (this.#isRetryDue) return;
    this.#isRetryDue = true;
    clock.start(async () => {
      await clock.backOff(++this.#failures);
      this.#isRetryDue = false;
      this.check();
    });
  }

  get #hasWork(): boolean {
    if (this.#running === undefined) return false;
    const { manualMarks, changeRetryAtMs } = this.#running.term.state;
    return hasMarks(manualMarks) || changeRetryAtMs !== undefined || !this.#running.differences.isEmpty;
  }

  /** Follows the store and the list of peers. Without a term, it begins one if that is wanted, or if a merge has been requested. */
  async #refresh(isWanted: boolean): Promise<Term | undefined> {
    if (!this.shared.options.isOwn(this.name)) {
      this.#running = undefined;
      return undefined;
    }
    const term = this.#running?.term;
    if (term === undefined && isWanted) return this.#beginTerm();
    const stored = await this.shared.calls.read(this.name, readStored);
    if (term === undefined) return stored !== undefined && hasMarks(stored.coldMarks) ? this.#beginTerm() : undefined;
    if (stored === undefined || !term.continuesWith(stored)) return this.#beginTerm();
    const members = this.shared.peers(this.name);
    const { peers } = term.state;
    if (members.length !== peers.size || !members.every((peer) => peers.has(peer))) {
      await term.handle({ type: 'members', members });
    }
    if (stored.layout.epoch > term.state.layout.epoch) await term.handle({ type: 'layout', layout: stored.layout });
    return term;
  }

  /** Returns undefined if the layout cannot change. */
  async #beginTerm(lowestTerm = 0): Promise<Term | undefined> {
    const { options, calls, exchanges } = this.shared;
    const before = this.#running;
    const stored = await calls.write(this.name, (topic) => this.#raiseTerm(topic, lowestTerm));
    if (stored !== 'missing') exchanges.setFixed(this.name, options.cluster, stored === 'fixed');
    if (stored === 'missing' || stored === 'fixed') {
      this.#running = undefined;
      return undefined;
    }
    const peers = this.shared.peers(this.name);
    const term = new Term(options, calls, this, this.name, stored, peers);
    const isSameTopic = before?.term.topic.generation === stored.generation;
    this.#running = {
      term,
      differences: isSameTopic ? before.differences : new Differences(shapeOf(stored.layout), peers),
    };
    this.#wasUsed = true;
    await term.begin();
    return term;
  }

  /** The time keeps the term rising after a restore. The requests in memory survive a restore too. */
  async #raiseTerm(topic: TopicWrites<unknown>, lowestTerm: number): Promise<Stored | 'missing' | 'fixed'> {
    const stored = await readChangeable(topic);
    if (stored === 'missing' || stored === 'fixed') return stored;
    const last = this.#running?.term;
    const remembered = last?.topic.generation === stored.generation ? last.state.manualMarks : NO_MARKS;
    const term = Math.max(Math.floor(this.shared.options.now()), stored.term + 1, (last?.number ?? 0) + 1, lowestTerm);
    const raised = { ...stored, term, coldMarks: uniteMarks(stored.coldMarks, remembered, shapeOf(stored.layout)) };
    await putRecord(topic, raised);
    return raised;
  }

  /** After a restore with a clock that has gone back, a peer knows a higher term of this cluster, and would ignore the present term. */
  async #overtake(ofPeer: PeerState | undefined): Promise<Term | undefined> {
    const term = this.#running?.term;
    const known = ofPeer?.receiverTerm ?? 0;
    return term !== undefined && known > term.number ? this.#beginTerm(known + 1) : term;
  }

  async #takeDescriptions(): Promise<void> {
    const running = this.#running;
    const current = [...this.#descriptions].filter(
      ([, { generation }]) => generation === running?.term.topic.generation,
    );
    this.#descriptions.clear();
    for (const [peer, { shape }] of current) running?.differences.note(peer, shape);
    if (current.length > 0) await resync(running?.term);
  }

  /** The term takes the outcome first, because it goes on if the next term cannot be stored. */
  async #takeOutcome(term: Term, { peer, pushId }: Push, outcome: ExchangeOutcome): Promise<void> {
    const { random } = term;
    if (outcome.type === 'answered') {
      await this.#hear(term, peer, { type: 'answered', peer, pushId, result: outcome.result, random });
      await this.#overtake(outcome.result.state);
      return;
    }
    if (outcome.type !== 'failed') this.#running?.differences.note(peer, undefined);
    const unsupported = outcome.type === 'outside';
    await term.handle({ type: 'pushFailed', peer, pushId, reason: outcome.reason, unsupported, random });
    // A term keeps the veto of each peer that it has heard.
    if (unsupported && term.state.peers.get(peer)?.state !== undefined) await this.#beginTerm();
  }

  /** Handles an event that brings the state of a peer. */
  async #hear(term: Term, peer: string, event: TermEvent): ReturnType<Term['handle']> {
    const before = term.state.peers.get(peer)?.state;
    const answer = await term.handle(event);
    const heard = term.state.peers.get(peer)?.state;
    if (heard !== undefined && heard !== before) {
      this.#running?.differences.note(peer, heard.shape);
      this.shared.exchanges.setFixed(this.name, peer, false);
    }
    return answer;
  }

  /** Drops the work if another term has begun before its turn. */
  #during(term: Term, work: () => Promise<unknown>): void {
    if (this.#running?.term !== term) return;
    this.#inBackground(async () => (this.#running?.term === term ? work() : undefined));
  }

  #inBackground(work: () => Promise<unknown>): void {
    this.shared.options.clock.start(() => this.#inTurn(() => work().catch((cause: unknown) => this.onFailure(cause))));
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#turns++;
    const result = this.#lastTurn.then(work).finally(() => this.#endTurn());
    this.#lastTurn = result.catch(() => undefined);
    return result;
  }

  #endTurn(): void {
    this.#turns--;
    if (this.#running !== undefined) {
      const { term, differences } = this.#running;
      differences.compare(
        shapeOf(term.state.layout),
        this.shared.peers(this.name),
        this.shared.options.clock.elapsedMs,
      );
      this.#wasUsed ||= this.#hasWork;
    } else if (this.#turns === 0 && !this.#isRetryDue) {
      this.shared.onEnd(this.name);
    }
  }
}

/** Sends the state to all peers again. */
async function resync(term: Term | undefined): Promise<void> {
  await term?.handle({ type: 'layout', layout: term.state.layout, reloaded: true });
}
