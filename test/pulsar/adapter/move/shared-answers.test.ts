import { PulsarAdmin } from 'isthmus/adapters/pulsar';
import { expect, it } from 'vitest';
import { sharedAnswer } from '../../../../src/pulsar/adapter/move/inventory/shared-answers.js';

it('equal answers become one object, and only the recent ones are kept', () => {
  const admin = new PulsarAdmin({ urls: ['http://a.invalid:8080'] });
  const used = sharedAnswer(admin, { broker: 'used' });
  const unused = sharedAnswer(admin, { broker: 'unused' });
  for (let i = 0; i < 40; i++) {
    expect(sharedAnswer(admin, { broker: i })).toEqual({ broker: i });
    expect(sharedAnswer(admin, { broker: 'used' })).toBe(used);
  }
  expect(sharedAnswer(admin, { broker: 'unused' })).not.toBe(unused);
});
