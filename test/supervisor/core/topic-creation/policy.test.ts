import { describe, expect, it } from 'vitest';
import { policyFromConfig } from '../../../../src/supervisor/core/topic-creation/index.js';
import { refusal } from '../../../support/expect.js';

const released = 'createTopicToRemoteClusterForReplication';
const earlier = 'replicationTriggerRemoteTopicCreation';

describe('policyFromConfig', () => {
  it('by default, missing topics are created, and different numbers of partitions stop replication, as in Pulsar', () => {
    expect(policyFromConfig({ brokerPort: 6650 })).toEqual({
      createTopicToRemoteCluster: true,
      onPartitionMismatch: 'stop',
    });
  });

  it.each([
    [{ [released]: false }, false],
    [{ [earlier]: false }, false],
    [{ [released]: 'false', [earlier]: false }, false],
    [{ [released]: 'true' }, true],
    [{ [released]: true, [earlier]: 'true' }, true],
  ])('policyFromConfig accepts both names of the option for creation: %o (B61 creation off)', (config, expected) => {
    expect(policyFromConfig(config).createTopicToRemoteCluster).toBe(expected);
  });

  it('policyFromConfig throws if the two names of one option have different values, and the error contains both names (B61 creation off)', () => {
    for (const value of [true, false]) {
      const config = { [released]: value, [earlier]: String(!value) };
      expect(refusal(() => policyFromConfig(config))).toBe('invalidArgument');
      expect(() => policyFromConfig(config)).toThrow(new RegExp(`${released} is ${value} and ${earlier} is ${!value}`));
    }
  });

  it.each([
    [{ [released]: 'yes' }],
    [{ [earlier]: 1 }],
    [{ onPartitionMismatch: 'grow' }],
    [{ onPartitionMismatch: null }],
  ])('policyFromConfig throws for %o', (config) => {
    expect(refusal(() => policyFromConfig(config))).toBe('invalidArgument');
  });
});
