/** The topic creator under the names that the first release gave its members. */
import type { CreationPhase } from '../core/index.js';
import * as today from '../runtime/index.js';

/** @deprecated Use `TopicCreatorStatus` of `isthmus`, where `provisioning` is called `creation`. */
export interface ProvisionerStatus extends today.TopicCreatorStatus {
  readonly provisioning: today.TopicCreatorStatus['creation'] & { readonly phase: CreationPhase };
}

/** @deprecated Use `TopicCreator` of `isthmus`, where `partitionsUpdated` is called `check`. */
export interface Provisioner extends today.TopicCreator {
  status(): ProvisionerStatus;
  /** Compares the topics now. A smaller remote topic is expanded only with `onPartitionMismatch: 'expand'`. */
  partitionsUpdated(): void;
}

/** @deprecated Use `createTopicCreator` of `isthmus`. */
export function createProvisioner(ports: today.TopicCreatorPorts, options: today.TopicCreatorOptions): Provisioner {
  const creator = today.createTopicCreator(ports, options);
  return {
    start: () => creator.start(),
    stop: () => creator.stop(),
    check: () => creator.check(),
    partitionsUpdated: () => creator.check(),
    [Symbol.asyncIterator]: () => creator[Symbol.asyncIterator](),
    status() {
      const status = creator.status();
      const phase = status.creation.state === 'running' ? 'running' : 'waiting';
      return { ...status, provisioning: { ...status.creation, phase } };
    },
  };
}
