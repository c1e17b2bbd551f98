/** A slice of the sweep: each scene without a fault, and chosen faults. `npm run test:more -- sweep` has all. */
import { expect, it } from 'vitest';
import { COMMANDS, type CommandName, optionsOf } from '../../src/pulsar/cli/commands-and-options.js';
import { SCENES } from './scenes/index.js';
import { sweep } from './sweep.js';

const WITHOUT_REQUESTS = ['init', 'help'];

async function outcomesOf(title: RegExp | string, faults?: RegExp) {
  const scene = SCENES.find((one) => (typeof title === 'string' ? one.title === title : title.test(one.title)));
  if (scene === undefined) throw new Error(`there is no scene ${title}`);
  const outcomes = [];
  for await (const outcome of sweep(scene, (name) => faults?.test(name) === true)) outcomes.push(outcome);
  return outcomes;
}

it.each(Object.keys(COMMANDS).filter((name) => !WITHOUT_REQUESTS.includes(name)))(
  'the command %s has a scene in which it succeeds, and one for its dry run',
  (name) => {
    const own = SCENES.filter(({ line }) => line.split(' ')[0] === name);
    expect(own.some(({ line, exit }) => exit === 0 && !line.includes('--dry-run'))).toBe(true);
    expect(own.some(({ line }) => line.includes('--dry-run'))).toBe(optionsOf(name as CommandName).has('dry-run'));
  },
);

it('no two setups have the same name', () => {
  const first = (name: string) => SCENES.find((scene) => scene.name === name);
  expect(SCENES.filter(({ name, prepare }) => first(name)?.prepare !== prepare).map(({ name }) => name)).toEqual([]);
});

// No scene is left out, because its exit code does not show every refusal: `end` can keep a mirror, and succeed.
for (const { title } of SCENES) {
  it(`${title} has its expected result`, async () => {
    expect(await outcomesOf(title)).toEqual([{ fault: 'clean', violation: undefined }]);
  });
}

it.each([
  ['one failed read hides no consumer from a switch', /^scalable consumers on both/, /^once .*events\/stats/],
  [
    'one failed read hides no consumer of an unsynced subscription',
    /^unsynced consumers on both/,
    /^once .*events\/stats/,
  ],
  ['a failed listing hides no retry topic from a switch', /^an unlisted retry topic/, /shop\/topics/],
  ['a cut-over stops if it cannot carry a permission', /^attributes to copy/, /^403 b POST .*permissions/],
  ['an end that cannot restore the scaling can be repeated', /^a topic that is no longer/, /^403 .*autoScalePolicy/],
  ['a killed end of a scalable topic can be repeated', /^a topic that is no longer/, /^kill/],
  ['a killed end of an audit can be repeated', /^an unused mirror/, /^kill/],
  ['a repair asks if the time to live is hidden', /^a time to live/, /^403 b GET namespaces/],
  ['a repair asks if the policy of compaction is hidden', /^a policy of compaction/, /^403 .*compactionThreshold/],
  ['a failed read of the policy hides no missing replicator', /^only the policy/, /replication/],
  ['a failed read of the version hides no old broker', /^old brokers/, /version|clusters/],
  [
    'a cut-over grants nothing while the permissions are hidden',
    /^attributes to copy/,
    /^403 b GET namespaces.geo.shop$/,
  ],
  ['a killed switch under running consumers can be repeated', /^consumers on the standby: switch.*yes/, /^kill/],
  ['a failover stores its role on each partition', /^a mirror without a restart/, /^kill|partition-1.*properties/],
  ['a dry run says why it shows no plan', /^a new permission: .*dry-run/, /^once a GET tenants/],
  [
    'a check says that the policies of a destination are hidden',
    /^a destination that deduplicates/,
    /^403 b GET namespaces.geo.shop$/,
  ],
  ['a silent cluster does not decide whose segment is paused', /^a scalable mirror: pause/, /^403 . producer/],
  ['run is not green while it cannot read the subscriptions', /^a synced topic/, /^.03 a GET .*orders.stats/],
  ['a failed read hides no replicated state namespace', /^a replicated state/, /b GET .*replication/],
  ['a check says that the state namespace has hidden policies', /^a filter in the state/, /^403 b GET .*isthmus$/],
  [
    'a failed listing hides no missing namespace',
    /^a missing remote namespace/,
    /^503 b GET namespaces.geo.shop.topics/,
  ],
  ['hidden statistics do not make two clusters of one', /^a cluster with two names/, /^403 b .*events.stats/],
  ['a failed trial grants no right to consume', /^no right to consume/, /^503 b subscribe segment/],
  ['a failed trial grants no right to produce', /^no right to produce/, /^503 b getOrCreateSchema/],
  ['a check says that the version of a source is hidden', /^a source that cannot fence/, /^403 a .*version/],
  ['a failed read hides no unreadable attributes', /^hidden attributes/, /^once a GET namespaces.geo.shop /],
  ['a failed read hides no missing tenant', /^a missing tenant/, /^once b .*(new|runtime) /],
  ['a failed read does not let an end report a removal', /^an unknown move/, /^once a GET scalable/],
  ['a cut-over stops nothing if it cannot try its fence', /^no room for the fence/, /^503 a producer .*orders/],
  ['a repeated undo waits until the fence is gone', /^a fence of a silent/, /^kill/],
])('%s', async (_, title, faults) => {
  const outcomes = await outcomesOf(title, faults);
  expect(outcomes.filter(({ violation }) => violation !== undefined)).toEqual([]);
  expect(outcomes.length).toBeGreaterThan(1);
});
