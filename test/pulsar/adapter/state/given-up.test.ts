import { afterEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { StateTopic } from '../../../../src/pulsar/adapter/index.js';
import { ModelBroker } from '../model-broker.js';

const topic = 'persistent://public/isthmus/state';
const loss = (entries: number) => ({ topic: 'shop/eu/orders', subscription: 'billing', from: 'east', entries });
const opened: StateTopic[] = [];

afterEach(() => Promise.all(opened.splice(0).map((state) => state.close())));

/** Two processes that guard one mirror, and an operator's command. */
function onOneTopic() {
  const broker = new ModelBroker();
  broker.create(topic);
  const connect = (process: string) => new StateTopic({ client: broker.client(), topic, process, clock: systemClock });
  const [guard, successor, operator] = [connect('guard'), connect('successor'), connect('operator')];
  opened.push(guard, successor, operator);
  const shown = async () => {
    // This call waits until the state topic is read.
    await operator.storeNames();
    return operator.mirrors.acceptable()[0];
  };
  return { guard: guard.mirrors, successor: successor.mirrors, shown };
}

describe('the count of given-up entries', () => {
  it('keeps the entries that are given up while an operator accepts the earlier ones', async () => {
    const { guard, shown } = onOneTopic();
    await guard.addGivenUp(loss(5));
    const accepted = await shown();
    await Promise.all([guard.addGivenUp(loss(3)), accepted?.accept()]);
    expect([accepted?.loss, (await shown())?.loss]).toEqual([loss(5), loss(3)]);
  });

  it('has the entries of two processes that add at once', async () => {
    const { guard, successor, shown } = onOneTopic();
    await Promise.all([guard.addGivenUp(loss(5)), successor.addGivenUp({ ...loss(3), wasUnselected: true })]);
    const all = await shown();
    expect(all?.loss).toEqual({ ...loss(8), wasUnselected: true });
    await all?.accept();
    expect(await shown()).toBeUndefined();
  });

  it('keeps later entries if two operators accept the same report', async () => {
    const { guard, shown } = onOneTopic();
    await guard.addGivenUp(loss(5));
    const [first, second] = [await shown(), await shown()];
    await first?.accept();
    await guard.addGivenUp(loss(3));
    await second?.accept();
    expect((await shown())?.loss).toEqual(loss(3));
  });

  it('keeps later entries if an operator has accepted entries that are then taken back', async () => {
    const { guard, shown } = onOneTopic();
    await guard.addGivenUp(loss(2));
    const takeBack = await guard.addGivenUp(loss(5));
    await (await shown())?.accept();
    await takeBack();
    await guard.addGivenUp(loss(3));
    expect((await shown())?.loss).toEqual(loss(3));
  });

  it('takes back only the entries of that call', async () => {
    const { guard, shown } = onOneTopic();
    await guard.addGivenUp(loss(2));
    await (await guard.addGivenUp(loss(5)))();
    expect((await shown())?.loss).toEqual(loss(2));
  });
});
