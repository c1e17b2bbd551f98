/** An idle Kafka copy keeps offering its marks. That must not keep the server's log of writes busy. */
import { openPostgresDestination } from 'isthmus/adapters/postgres';
import { expect, it, onTestFinished, vi } from 'vitest';
import { settingsOf } from '../../../src/forwarding/kafka/decide/options.js';
import { IdentityCheck } from '../../../src/forwarding/kafka/identity-check.js';
import type { KafkaRecord } from '../../../src/forwarding/kafka/types.js';
import { windowsOf } from '../../../src/forwarding/kafka/windows.js';
import { newReporter } from '../../forwarding/kafka/store.js';
import { KAFKA_TOPICS } from '../../upgrades/sample-values.js';
import { poolOf, Stage } from './destination-stage.js';

const stage = new Stage();

it('the marks of an idle topic use no transaction id, apart from their hourly renewal', async () => {
  const destination = await openPostgresDestination(poolOf(stage.url), {
    name: 'orders',
    startsEmpty: [],
    source: { positionOf: ({ offset }: KafkaRecord) => offset },
    write: () => expect.unreachable(),
  });
  const windows = windowsOf(destination, new AbortController().signal);
  const options = { topic: 'orders', client: { bootstrapBrokers: ['127.0.0.1'] }, onError: () => undefined };
  const identity = new IdentityCheck(settingsOf(options, 0), async () => true, newReporter().reporter);
  await identity.check(KAFKA_TOPICS.original, windows);
  // A lock that is rolled back leaves its transaction id in `xmax`. Unlike the server's counter, this ignores autovacuum.
  const versions = () =>
    stage.sql("select xmin::text, xmax::text from isthmus_windows where source like 'kafka:%' order by source");
  const before = await versions();
  expect(before).toHaveLength(8);

  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  for (let minute = 0; minute < 50; minute += 10) {
    vi.setSystemTime(Date.now() + 600_000);
    await identity.renew(windows);
  }
  expect(await versions()).toEqual(before);

  vi.setSystemTime(Date.now() + 900_000);
  await identity.renew(windows);
  expect((await versions()).filter((id) => before.includes(id) && id !== '0')).toEqual([]);
});
