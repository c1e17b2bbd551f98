/** The traits of a broker that ends. Each script needs the broker for itself. */
import { FIRST, type Lab } from './lab.js';

export const END_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  async 'a kill keeps entries and cursors, and a restore gives their positions to new entries'(lab) {
    await lab.create(['s', 'holds']);
    const acknowledge = async (position: typeof FIRST | undefined) => {
      const consumer = await lab.consumer({ subscription: 's', durable: true });
      await lab.pause();
      await consumer.ack('cumulative', position);
      await lab.pause();
      return consumer;
    };
    const [first] = await lab.write('one', 'two');
    await acknowledge(first);
    const restore = await lab.site.backUp();
    await lab.load();
    const [third, fourth] = await lab.write('three', 'four');
    const [consumer, producer] = [await acknowledge(third), await lab.producer({ name: 'p' })];
    await lab.site.kill();
    await lab.load();
    lab.see('after the kill', [consumer.events, producer.events, (await lab.producer({ name: 'p' })).events]);
    await lab.survey('after the kill', 's', third);
    await lab.rest('POST', `${lab.path}/split/0`);
    await restore();
    await lab.load();
    lab.see('after the restore', await lab.backlogs());
    await lab.survey('after the restore', 's');
    // The ids of a real broker depend on the other topics that it loads, so only their order is compared.
    const { send } = await lab.producer();
    const fifth = await send('five');
    lab.see('the next entry', [
      fifth?.entryId === 0n,
      Number(fifth?.ledgerId) > Number(first?.ledgerId),
      fourth?.entryId === 1n,
    ]);
    const reader = await lab.reader(FIRST);
    reader.flow(10);
    await lab.until('the last entry', () => reader.events.includes('five'));
    lab.see('read', reader.events);
  },
};
