/** Processes that audit the topic of a stage, or whose files differ from that. */
import type { Supervisor, SupervisorSettings } from 'isthmus';
import { createSupervisor } from 'isthmus';
import { pulsarCluster } from 'isthmus/adapters/pulsar';
import { CODECS } from '../../../world/actors/product.js';
import { addressesOf } from '../../../world/on-model.js';
import { NAMESPACE, pass, type Stage } from '../stage.js';

export const DELETING = { retaining: [] };
export const AUDITED = { classicTopics: { [`${NAMESPACE}/*`]: { audit: true } } };
export const BOTH_KEEPERS = ['isthmus.audit.to-b', 'isthmus.audit.from-a'];

type File = Pick<SupervisorSettings, 'classicTopics'>;

export const settingsOf = (file: File): SupervisorSettings => ({
  ...{ topics: {}, defaults: { auditIntervalSeconds: 10 } },
  ...file,
});

/** Starts a process, and gives it the time for its first comparisons. */
export async function started(file: File = AUDITED, more: { stateNamespace?: string } = {}): Promise<Supervisor> {
  const clusters = ['a', 'b'].map((name) => {
    const { serviceUrl, adminUrl } = addressesOf(name);
    return pulsarCluster({ name, serviceUrls: [serviceUrl], adminUrls: [adminUrl], ...more });
  });
  const supervisor = createSupervisor({ clusters }, { ...settingsOf(file), codecs: CODECS });
  supervisor.start();
  await pass(60_000);
  return supervisor;
}

export const codesOf = (supervisor: Supervisor) => supervisor.status().problems.map(({ code }) => code);

export const keepersOn = (stage: Stage) =>
  ['a', 'b'].flatMap((name) => [...stage.topic(name).subscriptions.keys()].filter((one) => one.includes('.audit.')));
