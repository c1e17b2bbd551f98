/** Checks that the files for Kubernetes and systemd agree with each other and with the program. */
import { readFileSync } from 'node:fs';
import { afterEach, expect, it, vi } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { parseConfig } from '../../../src/pulsar/cli/config/index.js';

const read = (path: string) => readFileSync(`deploy/${path}`, 'utf8');
const manifests = (path: string) => parseAllDocuments(read(path)).map((document) => document.toJS());
afterEach(() => void vi.unstubAllEnvs());

const [configMap, deployment, service, policy, ...others] = manifests('kubernetes.yaml');
const { metadata, spec: pod } = deployment.spec.template;
const [container] = pod.containers;

it('the Kubernetes manifests need no operator, and their labels and volumes match', () => {
  expect([configMap.kind, deployment.kind, service.kind, policy.kind, ...others]).toEqual([
    'ConfigMap',
    'Deployment',
    'Service',
    'NetworkPolicy',
  ]);
  expect([deployment.spec.selector.matchLabels, service.spec.selector]).toEqual([metadata.labels, metadata.labels]);
  const names = (list: readonly { readonly name: string }[]) => list.map(({ name }) => name);
  expect(names(container.volumeMounts)).toEqual(names(pod.volumes));
  expect(pod.volumes[0].configMap.name).toBe(configMap.metadata.name);
  expect(read('Dockerfile')).toContain(`\nWORKDIR ${container.volumeMounts[0].mountPath}\n`);
  expect(read('Dockerfile')).toContain(`\nUSER ${pod.securityContext.runAsUser}\n`);
});

it('the configuration for Kubernetes has the port of the pod, the names of the Service, and tokens from the Secret', () => {
  vi.stubEnv(container.env[0].name, 'shop');
  const { http, clusters } = parseConfig(configMap.data['isthmus.yaml'].replaceAll('# token', 'token'), 'isthmus.yaml');
  expect(container.ports).toEqual([{ name: service.spec.ports[0].targetPort, containerPort: http?.port }]);
  const suffixes = ['', '.shop', '.shop.svc', '.shop.svc.cluster.local'];
  expect(http?.names).toEqual(suffixes.map((suffix) => service.metadata.name + suffix));
  expect(clusters.get('east')?.token).toEqual({ file: `${container.volumeMounts[1].mountPath}/east.token` });
});

it('the configuration for Kubernetes sends its tokens only over TLS', () => {
  vi.stubEnv(container.env[0].name, 'shop');
  const { clusters } = parseConfig(configMap.data['isthmus.yaml'], 'isthmus.yaml');
  const urls = [...clusters.values()].flatMap(({ serviceUrls, adminUrls }) => [...serviceUrls, ...adminUrls]);
  expect(new Set(urls.map((url) => new URL(url).protocol))).toEqual(new Set(['pulsar+ssl:', 'https:']));
});

it('the Kubernetes manifest admits no pod to the status page, and the monitor admits only Prometheus', () => {
  const closed = { podSelector: { matchLabels: metadata.labels }, policyTypes: ['Ingress'] };
  expect(policy.spec).toEqual(closed);
  const [, { spec }] = manifests('kubernetes-monitor.yaml');
  // Two selectors in one element must both match. In two elements, each would admit pods by itself.
  const prometheus = {
    namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'monitoring' } },
    podSelector: { matchLabels: { 'app.kubernetes.io/name': 'prometheus' } },
  };
  expect(spec).toEqual({ ...closed, ingress: [{ from: [prometheus], ports: [{ port: container.ports[0].name }] }] });
});

it('the PodMonitor scrapes the pods under the job name that the alerts expect', () => {
  const [{ spec }] = manifests('kubernetes-monitor.yaml');
  expect(spec.selector.matchLabels).toEqual(metadata.labels);
  expect(metadata.labels[spec.jobLabel]).toBe('isthmus');
  expect(spec.podMetricsEndpoints[0].port).toBe(container.ports[0].name);
});

it('the token setting in the systemd unit leads to the credential under systemd, and to its source outside', () => {
  const unit = read('isthmus.service');
  const [, name, source] = /^#LoadCredential=(.+):(.+)$/m.exec(unit) ?? [];
  const text = configMap.data['isthmus.yaml'].replace(/# token: .*/, () => /token: \{.*/.exec(unit)?.[0]);
  const tokenWith = (folder: string | undefined) => {
    vi.stubEnv('POD_NAMESPACE', 'shop').stubEnv('CREDENTIALS_DIRECTORY', folder);
    return parseConfig(text, 'isthmus.yaml').clusters.get('east')?.token;
  };
  expect([tokenWith('/run/credentials'), tokenWith(undefined)]).toEqual([
    { file: `/run/credentials/${name}` },
    { file: source },
  ]);
});
