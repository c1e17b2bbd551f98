import { expect, it } from 'vitest';
import { Shares } from '../../../../src/supervisor/runtime/supervisor/sleep/shares.js';

const TOPICS = Array.from({ length: 100 }, (_, i) => `shop/eu/topic${i}`);

it('a process keeps its share while no cluster lists the processes, and takes all topics when it is alone', () => {
  let others: readonly string[] | undefined = ['two'];
  const cluster = {
    sharesSegments: true,
    meetProcesses: (own: object) => others && { process: 'one', others: new Map(others.map((name) => [name, own])) },
  };
  const clusters = new Map(['a', 'b'].map((name) => [name, cluster]));
  const shares = new Shares({ options: { sleepAfterMs: 1 }, clusters } as never, clusters as never, () => false);
  const owned = () => {
    shares.refresh([]);
    return TOPICS.filter((topic) => shares.owns(topic, ['a', 'b']));
  };
  const share = owned();
  expect(share.length).toBeGreaterThan(20);
  expect(share.length).toBeLessThan(80);
  others = undefined;
  expect(owned()).toEqual(share);
  others = [];
  expect(owned()).toEqual(TOPICS);
});
