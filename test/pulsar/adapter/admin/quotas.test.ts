import { expect, it } from 'vitest';
import { PulsarAdmin, quotaOf } from '../../../../src/pulsar/adapter/admin/index.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

it('if the statistics lack the quotas, a topic with its own quota by age still has the quota by size of its namespace', () =>
  onModel(
    async (broker) => {
      const quota = { limitSize: 5_000, limitTime: 60, policy: 'producer_request_hold' };
      broker.disk.namespaces.set('geo/shop', { backlogQuota: quota });
      broker.createClassic('geo/shop/orders', 0);
      const admin = new PulsarAdmin({ urls: [ADDRESSES.adminUrl] });
      await admin.done('POST', 'persistent/geo/shop/orders/backlogQuota?backlogQuotaType=message_age', { body: quota });
      expect(await quotaOf(admin, 'persistent://geo/shop/orders', {})).toEqual({ bytes: 5_000, ageMs: 60_000 });
    },
    { hasTopicPolicies: true },
  ));
