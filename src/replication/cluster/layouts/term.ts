/**
 * One term of the controller of a topic: the state machine of `replication/convergence` on one generation and one history of the layout. It stores
 * each decision before a peer hears of it. The owner makes one call at a time.
 */

import { messageOf, show } from '../../../modules/errors.js';
import { equalMarks, NO_MARKS } from '../../../modules/merge-rule/internal.js';
import { hashKey } from '../../../modules/ring/index.js';
import {
  type ControllerEffect,
  type ControllerEvent,
  type ControllerReport,
  type ControllerState,
  type ExchangeResult,
  startController,
} from '../../convergence/index.js';
import type { TopicId } from '../store.js';
import { type Decision, decide, decideAfterFailure, isSameLayout } from './decisions.js';
import type { LayoutsOptions } from './options.js';
import type { StoreCalls } from './store-calls.js';
import { type Stored, saveChange } from './stored.js';

type Without<Event, Field extends string> = Event extends unknown ? Omit<Event, Field> : never;
export type TermEvent = Without<ControllerEvent, 'nowMs'>;
export type Push = Extract<ControllerEffect, { type: 'push' }>;

export interface TermOwner {
  onPush(term: Term, push: Push): void;
  onTimer(term: Term): void;
  /** Called once a minute, when the state machine asks for a resync with the store and the peers. */
  onReload(term: Term): void;
  onFailure(cause: unknown): void;
}

export class Term {
  readonly topic: TopicId;
  readonly number: number;
  #state: ControllerState;
  readonly #firstEffects: readonly ControllerEffect[];
  /** From the ticks to the time since 1970. It never falls, because the state machine needs a time that does not go back. */
  #offsetMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly options: LayoutsOptions,
    private readonly calls: StoreCalls,
    private readonly owner: TermOwner,
    name: string,
    { generation, layout, term, coldMarks }: Stored,
    members: readonly string[],
  ) {
    const { cluster, caps } = options;
    const step = startController({ options: { cluster, caps }, term, layout, members, nowMs: this.nowMs });
    this.topic = { name, generation };
    this.number = term;
    this.#state = { ...step.state, manualMarks: coldMarks };
    this.#firstEffects = step.effects;
  }

  get state(): ControllerState {
    return this.#state;
  }

  get nowMs(): number {
    const { clock, now } = this.options;
    this.#offsetMs = Math.max(this.#offsetMs, Math.floor(now()) - clock.nowMs);
    return clock.nowMs + this.#offsetMs;
  }

  /** The jitter is a hash, because this code has no random source. */
  get random(): number {
    return hashKey(`${this.options.cluster} ${this.topic.name} ${this.#state.revision}`) / 2 ** 32;
  }

  async begin(): Promise<void> {
    this.#perform(this.#firstEffects);
    // There is no load policy. Without this event, the peers would not learn the cold marks.
    await this.handle({ type: 'policy', decision: { coldMarks: NO_MARKS } });
  }

  /** False if the store has gone back or has other marks, or if the topic has been created again. */
  continuesWith({ generation, layout, coldMarks }: Stored): boolean {
    const known = this.#state.layout;
    const hasLayout = layout.epoch > known.epoch || isSameLayout(layout, known);
    return generation === this.topic.generation && hasLayout && equalMarks(coldMarks, this.#state.manualMarks);
  }

  /** Rejects, and forgets the event, unless its result has been stored. */
  async request(given: TermEvent): Promise<void> {
    const decision = decide(this.#state, { ...given, nowMs: this.nowMs });
    await this.#save(decision);
    this.#adopt(decision);
  }

  /** A change that cannot be stored is retried. Returns the answer to the event `pushed`. */
  async handle(given: TermEvent): Promise<Omit<ExchangeResult, 'topic'> | undefined> {
    const event = { ...given, nowMs: this.nowMs };
    let decision = decide(this.#state, event);
    try {
      await this.#save(decision);
    } catch (cause) {
      decision = decideAfterFailure(this.#state, event, { reason: messageOf(cause), random: this.random });
      this.owner.onFailure(cause);
    }
    this.#adopt(decision);
    return decision.effects.find((effect) => effect.type === 'answer')?.result;
  }

  async #save({ state, layouts, basis }: Decision): Promise<void> {
    const { name, generation } = this.topic;
    const known = { generation, layout: basis, coldMarks: this.#state.manualMarks };
    if (layouts.length === 0 && equalMarks(state.manualMarks, known.coldMarks)) return;
    await this.calls.write(name, (topic) => saveChange(topic, known, layouts, state.manualMarks, this.calls.keepsTags));
  }

  #adopt({ state, layouts, effects }: Decision): void {
    this.#state = state;
    if (layouts.length > 0) this.options.onChanged(this.topic.name);
    this.#perform(effects);
  }

  #perform(effects: readonly ControllerEffect[]): void {
    for (const effect of effects) {
      if (effect.type === 'push') this.owner.onPush(this, effect);
      else if (effect.type === 'wake') this.#wakeAt(effect.atMs);
      else if (effect.type === 'reload') this.owner.onReload(this);
      else if (effect.type === 'report') this.#report(effect.report);
    }
  }

  #wakeAt(atMs: number): void {
    const { clock } = this.options;
    clock.start(async () => {
      await clock.sleep(atMs - this.nowMs);
      if (this.#state.wakeAtMs === atMs) this.owner.onTimer(this);
    });
  }

  /** The other reports concern a load policy, or a controller that keeps its term through a restore. */
  #report(report: ControllerReport): void {
    const { clock } = this.options;
    const topic = this.topic.name;
    if (report.type === 'markDropped') {
      const reason = 'its segments are no longer the two halves of one split';
      clock.report('mergeDropped', `the merge at ${show(report.boundaries)} has been dropped: ${reason}`, { topic });
    } else if (report.type === 'leftOut') {
      const problem = 'the layout of the peer has more segments or buckets than this cluster accepts: raise its caps';
      clock.report('capsExceeded', problem, { topic, peer: report.peer });
    }
  }
}
