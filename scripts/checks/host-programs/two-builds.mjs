/** Uses both builds at once, as a test does that both imports and requires isthmus in Jest's mode for ES modules. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const PATHS = ['', '/core', '/adapters/storage', '/adapters/memory'];
const esm = Object.assign({}, ...(await Promise.all(PATHS.map((path) => import(`isthmus${path}`)))));
const commonJs = Object.assign({}, ...PATHS.map((path) => require(`isthmus${path}`)));
assert.notEqual(esm.IsthmusError, commonJs.IsthmusError);

for (const [one, other] of [
  [esm, commonJs],
  [commonJs, esm],
]) {
  assert.throws(() => one.parseShape('no shape'), other.IsthmusError);
  const east = await one.openBroker(other.memoryStorage(), { cluster: 'east', remotes: ['west'] });
  const west = await other.openBroker(one.memoryStorage(), { cluster: 'west', remotes: ['east'] });
  await (await east.createTopic('orders')).producer('shop').send([{ payload: Buffer.from('hello') }]);
  const consumer = await (await west.createTopic('orders', { segments: 2 })).subscribe('billing');
  const supervisor = other.createSupervisor({ clusters: [east, west] }, { topics: { orders: {} } });
  supervisor.start();
  console.log(`${Buffer.from((await consumer.receive()).messages[0].payload)}`);
  await supervisor.stop();
}
