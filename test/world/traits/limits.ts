/** The traits of the quotas and rates of classic topics. */
import { type Classic, onBothVersions } from './classic.js';
import { FIRST, Lab } from './lab.js';

const BY_AGE = 'backlogQuota?backlogQuotaType=message_age';

async function tryProducer({ lab, topic }: Classic): Promise<string | undefined> {
  const { events, close } = await lab.producer({ topic });
  await close();
  return events[0]?.split(',')[0];
}

export const LIMIT_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  'the size of a backlog counts from the cursor, and not for readers': onBothVersions(async (topic, lab) => {
    await topic.create('s');
    const positions = await topic.write(4);
    await lab.consumer({ subscription: 'reader', durable: false, from: FIRST }, topic.topic);
    const look = async (when: string, query = 'subscriptionBacklogSize=true&getEarliestTimeInBacklog=true') => {
      await lab.pause();
      const all = await topic.get(`stats?${query}`);
      const { backlogSize, earliestMsgPublishTimeInBacklog } = all.subscriptions.s;
      const inEntries = (bytes: number) => (bytes < 0 ? bytes : Math.round((4 * bytes) / all.storageSize));
      lab.see(when, {
        ...{ topic: inEntries(all.backlogSize), s: inEntries(backlogSize) },
        earliest: Math.sign(earliestMsgPublishTimeInBacklog),
        limits: [all.backlogQuotaLimitSize, all.backlogQuotaLimitTime],
      });
    };
    await look('by default', '');
    await look('without sizes', 'subscriptionBacklogSize=false');
    await topic.setPolicy('backlogQuota', { limitSize: 5_000, limitTime: 77, policy: 'producer_exception' });
    const consumer = await topic.take('s', 0);
    for (const i of [0, 2]) await consumer.ack('individual', positions[i]);
    await look('two acknowledged');
    await topic.setPolicy(BY_AGE, { limitSize: 99, limitTime: 600, policy: 'producer_exception' });
    await consumer.ack('cumulative', positions[3]);
    await look('all acknowledged');
  }),

  'a quota by age counts from the close of a ledger': onBothVersions(async (topic, lab) => {
    await topic.create('s');
    await topic.write(3);
    await topic.setPolicy(BY_AGE, { limitSize: -1, limitTime: 1, policy: 'producer_request_hold' });
    const look = async (when: string) => {
      await lab.pause(15_000);
      const age = Math.sign((await topic.get('stats')).oldestBacklogMessageAgeSeconds);
      lab.see(when, { producer: await tryProducer(topic), backlog: await topic.backlog('s'), age });
    };
    await look('in the open ledger');
    await topic.reload();
    await look('in a closed ledger');
    await topic.setPolicy(BY_AGE, { limitSize: -1, limitTime: 600, policy: 'consumer_backlog_eviction' });
    await topic.write(2);
    await topic.setPolicy(BY_AGE, { limitSize: -1, limitTime: 1, policy: 'consumer_backlog_eviction' });
    await look('with eviction');
  }),

  'a reader shares the dispatch rate with consumers': onBothVersions(async (topic, lab) => {
    const rate = { dispatchThrottlingRateInMsg: 10, dispatchThrottlingRateInByte: -1, ratePeriodInSecond: 3_000 };
    await topic.setPolicy('dispatchRate', rate);
    await topic.create('s');
    await topic.write(30);
    const reader = await lab.consumer({ subscription: 'reader', durable: false, from: FIRST }, topic.topic);
    reader.flow(7);
    await lab.pause(5_000);
    const consumer = await topic.take('s', 0);
    consumer.flow(100);
    await lab.pause(5_000);
    lab.see('entries', [reader.events.length - 1, consumer.events.length - 1]);
  }),

  'a topic tells the limits that apply to it, but not to a consumer': onBothVersions(async (topic, lab) => {
    await topic.create('s');
    const paths = ['dispatchRate?applied=true', 'backlogQuotaMap?applied=true'] as const;
    const look = async (when: string) => {
      const { destination_storage: size, message_age: age } = await topic.get(paths[1]);
      const { dispatchThrottlingRateInMsg } = await topic.get(paths[0]);
      lab.see(when, [dispatchThrottlingRateInMsg, size?.limitSize, size?.policy, age?.limitTime, age?.policy]);
    };
    await look('by default');
    await topic.setPolicy('dispatchRate', { dispatchThrottlingRateInMsg: 10, ratePeriodInSecond: 1 });
    await topic.setPolicy('backlogQuota', { limitSize: 5_000, limitTime: -1, policy: 'producer_exception' });
    await look('from the namespace');
    await topic.call('POST', BY_AGE, { limitSize: -1, limitTime: 600, policy: 'producer_exception' });
    await lab.pause(5_000);
    await look('with its own quota by age');
    const { backlogQuotaLimitSize, backlogQuotaLimitTime } = await topic.get('stats');
    lab.see('in statistics', [backlogQuotaLimitSize, backlogQuotaLimitTime]);
    await topic.setPolicy('permissions/user', ['consume']);
    const user = new Lab(lab.site, lab.namespace, () => lab.site.token?.('user', 3_600) ?? '');
    for (const path of paths)
      lab.see(`${path} for a consumer`, (await user.rest('GET', `${topic.path}/${path}`)).status);
    await user.client.close();
  }),
};
