import { memoryStorage } from 'isthmus/adapters/memory';
import { testBrokerStorage } from 'isthmus/testing';
import { describe, it } from 'vitest';
import { optimisticStorage } from '../../../support/optimistic-storage.js';
import { intercepted, testPortsOn } from '../../../support/storage.js';

function setup(shared = memoryStorage()) {
  return { ...intercepted(shared), reopen: () => shared, patienceMs: 10_000 };
}

describe('the storage in memory', () => testBrokerStorage(setup, it));
describe('a broker on the storage in memory', () => testPortsOn(setup, it));
describe('an optimistic storage with the lowest limits', () =>
  testBrokerStorage(() => setup(optimisticStorage({ maxOperations: 16, maxBytes: 65_536 }).storage), it));
