import { memoryStorage } from 'isthmus/adapters/memory';
import { testBrokerStorage } from 'isthmus/testing';
import { describe, it } from 'vitest';
import { intercepted, testPortsOn } from '../support/storage.js';

function setup() {
  const shared = memoryStorage();
  return { ...intercepted(shared), reopen: () => shared, patienceMs: 10_000 };
}

describe('the storage in memory', () => testBrokerStorage(setup, it));
describe('a broker on the storage in memory', () => testPortsOn(setup, it));
