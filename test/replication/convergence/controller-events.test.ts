/**
 * Sends random events to one layout controller: late, repeated and unexpected answers, unrelated layouts, and clocks that jump.
 * The controller's invariants are checked after each event.
 */

import * as fc from 'fast-check';
import type { PeerState } from 'isthmus/core';
import { arbLayout } from 'isthmus/testing';
import { expect, it } from 'vitest';
import { IsthmusError } from '../../../src/modules/errors.js';
import { shapeOf } from '../../../src/modules/join-lattice/index.js';
import type { Layout } from '../../../src/modules/layout/index.js';
import {
  type ControllerEffect,
  type ControllerEvent,
  type ControllerState,
  type ControllerStep,
  controllerStatus,
  startController,
  stepController,
} from '../../../src/replication/convergence/index.js';
import { cases } from '../../support/cases.js';
import { arbControllerEvent, arbControllerOptions } from '../../support/controller-events.js';
import { executeOperation } from '../../support/execute-operation.js';
import {
  checkPlan,
  checkRemoval,
  checkStatement,
  checkWrite,
} from '../../testing/simulator/checks/layout-invariants.js';

const START_MS = 1_700_000_000_000;
const PEERS = ['b', 'c'];

type Change = Extract<ControllerEffect, { type: 'commit' | 'perform' }>;
type Push = Extract<ControllerEffect, { type: 'push' }>;

class Witness {
  state: ControllerState;
  asked: ControllerEffect[] = [];
  readonly story: (ControllerEvent | ControllerEffect)[] = [];
  private isChangeOut = false;
  private timerAtMs: number | undefined;
  private readonly pushes = new Map<string, number>();
  private lastPushId = 0;
  private readonly requests: number[] = [];
  private told = { epoch: -1, revision: -1 };

  constructor({ state, effects }: ControllerStep) {
    this.state = frozen(state);
    this.judge(effects, undefined, state);
  }

  tell(event: ControllerEvent): void {
    this.story.push(event);
    const before = this.state;
    this.note(event, before);
    let step: ControllerStep;
    try {
      step = stepController(before, frozen(event));
    } catch (error) {
      // The controller may throw only when it handles an operator command.
      expect([event.type, error instanceof IsthmusError]).toEqual(['manual', true]);
      return;
    }
    this.state = frozen(step.state);
    this.judge(step.effects, event, before);
  }

  private note(event: ControllerEvent, { layout, peers }: ControllerState): void {
    if (event.type === 'committed' || event.type === 'conflict' || event.type === 'changeFailed') {
      this.isChangeOut = false;
    }
    if (event.type === 'tick') this.timerAtMs = undefined;
    if (event.type === 'pushed') this.requests.push(event.requestId);
    if (event.type === 'answered' || event.type === 'pushFailed') {
      if (this.pushes.get(event.peer) === event.pushId) this.pushes.delete(event.peer);
    }
    if (event.type === 'members') {
      for (const cluster of peers.keys()) if (!event.members.includes(cluster)) this.pushes.delete(cluster);
    }
    // The epoch may become lower, because a topic that was created again or restored starts with a lower epoch.
    if ('layout' in event && event.layout.epoch < layout.epoch) this.told = { ...this.told, epoch: event.layout.epoch };
  }

  private judge(
    effects: readonly ControllerEffect[],
    event: ControllerEvent | undefined,
    before: ControllerState,
  ): void {
    const { state } = this;
    for (const effect of effects) {
      this.story.push(effect);
      this.judgeEffect(effect, event, before);
      this.asked = [...this.asked, effect].slice(-12);
    }
    expect(state.isChanging).toBe(this.isChangeOut);
    // Invariants: peer requests stay unanswered only during a layout change, and the controller always has a timer set.
    if (!state.isChanging) expect(this.requests).toEqual([]);
    expect(this.timerAtMs).toBeTypeOf('number');
    for (const peer of controllerStatus(state, event?.nowMs ?? START_MS).peers) {
      expect(peer.converged.length + peer.diverged.length > 0).toBe(
        peer.condition === 'heard' || isHeard(state, peer.cluster),
      );
    }
  }

  private judgeEffect(effect: ControllerEffect, event: ControllerEvent | undefined, before: ControllerState): void {
    switch (effect.type) {
      case 'commit':
      case 'perform':
        return this.judgeChange(effect, event, before);
      case 'push':
        return this.judgePush(effect);
      case 'wake':
        this.timerAtMs = effect.atMs;
        return;
      case 'answer': {
        const index = this.requests.indexOf(effect.requestId);
        expect(index, 'a push is answered once').toBeGreaterThanOrEqual(0);
        this.requests.splice(index, 1);
        if (effect.result.state !== undefined) this.judgeStated(effect.result.state);
      }
    }
  }

  private judgeChange(change: Change, event: ControllerEvent | undefined, before: ControllerState): void {
    const { state } = this;
    expect(this.isChangeOut, 'one change at a time').toBe(false);
    this.isChangeOut = true;
    expect(change.type).toBe(state.options.operations === undefined ? 'commit' : 'perform');
    if (change.type === 'commit') {
      expect(change.expectedEpoch).toBe(state.layout.epoch);
      expect(checkWrite(state.layout, change.layout)).toBeUndefined();
      expect(checkRemoval(state, shapeOf(state.layout), shapeOf(change.layout))).toBeUndefined();
      return;
    }
    expect(executeOperation(state.layout, change.operation, START_MS).epoch).toBe(state.layout.epoch + 1);
    const isOwn = event !== undefined && !('layout' in event);
    if (isOwn) expect(checkPlan(before, state, event.type)).toBeUndefined();
  }

  private judgePush({ peer, pushId, state }: Push): void {
    expect([...this.state.peers.keys()]).toContain(peer);
    expect(pushId).toBeGreaterThan(this.lastPushId);
    this.lastPushId = pushId;
    expect(this.pushes.get(peer), 'one push at a time').toBeUndefined();
    this.pushes.set(peer, pushId);
    this.judgeStated(state);
  }

  private judgeStated(state: PeerState): void {
    expect(checkStatement(state)).toBeUndefined();
    expect(state.revision).toBeGreaterThan(this.told.revision);
    expect(state.epoch).toBeGreaterThanOrEqual(this.told.epoch);
    this.told = { epoch: state.epoch, revision: state.revision };
  }
}

const isHeard = ({ peers }: ControllerState, cluster: string) => peers.get(cluster)?.state !== undefined;

function frozen<T>(value: T): T {
  if (typeof value !== 'object' || value === null || Object.isFrozen(value) || ArrayBuffer.isView(value)) return value;
  Object.freeze(value);
  for (const member of value instanceof Map ? value.values() : Object.values(value)) frozen(member);
  return value;
}

it('for any sequence of events, a layout controller keeps its invariants, and throws only for invalid operator commands', async () => {
  const turns = fc.array(fc.record({ seed: fc.nat(), isStray: fc.boolean() }), { maxLength: 40, size: 'max' });
  const start = {
    options: arbControllerOptions('a'),
    layout: arbLayout({ maxSteps: 4 }),
    term: fc.option(fc.nat({ max: 3 }), { nil: undefined }),
  };
  await fc.assert(
    fc.property(fc.record(start), turns, async ({ options, layout, term }, list) => {
      const witness = new Witness(startController({ options, layout, term, members: PEERS, nowMs: START_MS }));
      try {
        for (const { seed, isStray } of list) witness.tell(await nextEvent(witness, seed, isStray));
      } catch (error) {
        throw new Error(`after\n${witness.story.map((what) => fc.stringify(what)).join('\n')}`, { cause: error });
      }
    }),
    { seed: 1, numRuns: cases(120) },
  );
});

/**
 * Generates a random controller event. If `isStray` is set, it may be an unsolicited response or refer to an unrelated layout.
 */
async function nextEvent({ state, asked }: Witness, seed: number, isStray: boolean): Promise<ControllerEvent> {
  const sinceMs = Math.max(state.wakeAtMs ?? START_MS, START_MS) - 60_000;
  const layout: Layout | undefined = isStray ? undefined : state.layout;
  const arbitrary = arbControllerEvent({ ...(layout && { layout }), peers: PEERS, asked, sinceMs, unasked: isStray });
  const [event] = await fc.sample(arbitrary, { seed, numRuns: 1 });
  if (event === undefined) throw new Error('nothing was drawn');
  return event;
}
