/** Tests races in which operators create the same topic on two clusters while each cluster also auto-creates it on the other. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type Creation,
  type CreationPolicy,
  policyFromConfig,
} from '../../../../src/supervisor/core/topic-creation/index.js';
import { cases } from '../../../support/cases.js';
import { policy } from './shapes.js';
import { createOn, PLAIN, partitioned, scalable, Turns, topic } from './turns.js';

const { signal } = new AbortController();

describe('topic creators that create a topic on two clusters at the same time', () => {
  type Wanted = 'plain' | 1 | 2 | 3 | 'scalable';
  const arbWanted = fc.constantFrom<Wanted>('plain', 1, 2, 3, 'scalable');
  const arbOrder = fc.array(fc.nat(30), { minLength: 10, maxLength: 50 });
  /** Generates, for each of two clusters, the simulation step at which an operator creates the topic. */
  const arbPlaces = fc.tuple(fc.nat(25), fc.nat(25));

  function creationOn(cluster: string, wanted: Wanted): Creation {
    if (wanted === 'plain') return PLAIN;
    return wanted === 'scalable' ? scalable(cluster === 'a' ? [0] : [0, 0x8000]) : partitioned(wanted);
  }

  async function race(
    wanted: readonly [Wanted, Wanted],
    order: readonly number[],
    places: readonly [number, number],
    allowed: CreationPolicy,
  ): Promise<{ outcomes: string[]; names: string[] }> {
    const turns = new Turns();
    const directions = [turns.startCreator('a', 'b', allowed), turns.startCreator('b', 'a', allowed)];
    for (const [i, drawn] of [...order, ...Array<number>(26).fill(0)].entries()) {
      if (places[0] === i) await createOn(turns.admins, 'a', creationOn('a', wanted[0]));
      if (places[1] === i) await createOn(turns.admins, 'b', creationOn('b', wanted[1]));
      await turns.step(drawn);
    }
    await turns.toTheEnd();
    const outcomes = directions.map((each) => {
      const { decision } = each.status().creation;
      return `${decision?.outcome} ${decision?.reason}`;
    });
    const running = ['b', 'a'].map((cluster) => turns.running(cluster));
    expect(running).toEqual(outcomes.map((outcome) => (outcome.startsWith('replicate') ? 1 : 0)));
    const names = await Promise.all(
      ['a', 'b'].map(async (cluster) => {
        const { lookUps } = turns.admins.admin(cluster, 'operator');
        return JSON.stringify([await lookUps.partitions(topic, signal), await lookUps.names(topic, signal)]);
      }),
    );
    await turns.stop();
    return { outcomes, names };
  }

  it('if operators create the same topic on two clusters at the same time, it is finally replicated in both directions', async () => {
    const law = async (wanted: Wanted, order: readonly number[], places: readonly [number, number]) => {
      const { outcomes, names } = await race([wanted, wanted], order, places, policy());
      for (const outcome of outcomes) {
        expect(outcome).toMatch(
          wanted === 'scalable' ? /^replicate (sameShape|layoutsDiffer)$/ : /^replicate sameShape$/,
        );
      }
      expect(names[0]).toBe(names[1]);
    };
    await fc.assert(fc.asyncProperty(arbWanted, arbOrder, arbPlaces, law), { numRuns: cases(40), seed: 433 });
  });

  it('if two clusters create a topic with different kinds or partition counts, both directions replicate or both stop, and no partition is orphaned', async () => {
    const seen = new Set<string>();
    const law = async (a: Wanted, b: Wanted, order: readonly number[], places: readonly [number, number]) => {
      const { outcomes, names } = await race([a, b], order, places, policy());
      outcomes.sort();
      seen.add(outcomes.join(', '));
      for (const cluster of names) expect(hasOrphans(cluster)).toBe(false);
      const isAll = (form: RegExp) => outcomes.every((outcome) => form.test(outcome));
      const reasons = /^stop (partitionMismatch|typeMismatch|kindMismatch|both|localIrregular)$/;
      expect(isAll(/^replicate/) || isAll(reasons)).toBe(true);
    };
    await fc.assert(fc.asyncProperty(arbWanted, arbWanted, arbOrder, arbPlaces, law), {
      numRuns: cases(80),
      seed: 23124,
    });
    for (const end of ['replicate sameShape', 'stop partitionMismatch', 'stop typeMismatch', 'stop kindMismatch']) {
      expect([...seen]).toContain(`${end}, ${end}`);
    }
  });

  it('with onPartitionMismatch `expand`, two topics with different numbers of partitions both get the larger number', async () => {
    const allowed = policyFromConfig({ onPartitionMismatch: 'expand' });
    const arbCount = fc.constantFrom<Wanted>(1, 2, 3);
    const law = async (a: Wanted, b: Wanted, order: readonly number[], places: readonly [number, number]) => {
      const { outcomes } = await race([a, b], order, places, allowed);
      expect(outcomes).toEqual(['replicate sameShape', 'replicate sameShape']);
    };
    await fc.assert(fc.asyncProperty(arbCount, arbCount, arbOrder, arbPlaces, law), {
      numRuns: cases(40),
      seed: 24136,
    });
  });

  function hasOrphans(cluster: string): boolean {
    const [partitions, listed] = JSON.parse(cluster) as [{ value?: number }, { value: string[] }];
    return listed.value.filter((name) => name.includes('-partition-')).length > (partitions.value ?? 0);
  }
});
