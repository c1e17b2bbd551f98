/** `isthmus end --lost` for a move whose records were lost with its destination. */
import { expect, it } from 'vitest';
import type { PulsarAdmin } from '../../../../../src/pulsar/adapter/index.js';
import { directionNames } from '../../../../../src/pulsar/adapter/topic/direction-names.js';
import { parseConfig } from '../../../../../src/pulsar/cli/config/index.js';
import { adminOf, called, TOPIC, topicsOf, useClusters } from '../operating.js';

useClusters();

const RENAMED = `${TOPIC}-v2`;
const subscriptionOf = (to: string, as: string) =>
  directionNames('isthmus', { topic: TOPIC, from: 'a', to, as }).subscription;

/** Runs the command on a scalable source that has one subscription of a move. Returns the subscriptions that are left. */
async function endLost(subscription: string, moves: object, flags = ' --yes') {
  const cluster = (name: string) => ({ serviceUrls: `pulsar://${name}`, adminUrls: `http://${name}` });
  const given = { clusters: { a: cluster('a'), b: cluster('b') }, topics: ['public/default/other'], moves };
  const config = parseConfig(JSON.stringify(given), 'isthmus.yaml');
  const topics = topicsOf(1);
  const names = new Set([subscription]);
  const admins = [adminOf(topics[0], names), {} as PulsarAdmin];
  return { ...(await called(topics, `end ${TOPIC} --lost b${flags}`, { admins, config })), left: [...names] };
}

it.each([
  ['keeps its name, and has left the configuration', TOPIC, {}],
  ['has another name, which the configuration gives', RENAMED, { [TOPIC]: { from: 'a', to: 'b', as: RENAMED } }],
])('end --lost removes the subscription of a move whose destination %s', async (_, as, moves) => {
  expect(await endLost(subscriptionOf('b', as), moves)).toEqual({
    code: 0,
    said: [`${TOPIC}, a -> b: removed the subscription; 1 entry of the backlog will not be replicated`],
    left: [],
  });
});

it('without a terminal and without --yes, end drops no backlog', async () => {
  const subscription = subscriptionOf('b', TOPIC);
  expect(await endLost(subscription, {}, '')).toEqual({
    code: 1,
    said: [
      `${TOPIC}, a -> b: would remove the subscription; 1 entry of the backlog would not be replicated`,
      'nothing was changed, because this cannot be undone. To confirm it, add --yes',
    ],
    left: [subscription],
  });
});

it('end --lost keeps the subscription of an unknown move, and says how to name that move', async () => {
  const subscription = subscriptionOf('b', RENAMED);
  expect(await endLost(subscription, {})).toEqual({
    code: 1,
    said: [expect.stringContaining(`${subscription} belongs to an unknown move. If it went to b, put it back`)],
    left: [subscription],
  });
});

it('end --lost keeps the subscription of a move to another cluster', async () => {
  const subscription = subscriptionOf('a', RENAMED);
  expect(await endLost(subscription, { [TOPIC]: { from: 'a', to: 'a', as: RENAMED } })).toEqual({
    code: 1,
    said: [`${TOPIC}: no cluster keeps messages for "b"`],
    left: [subscription],
  });
});
