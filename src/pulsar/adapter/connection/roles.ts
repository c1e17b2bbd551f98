/** Adds to each refusal of rights what a broker leaves out: the cluster, the role, the setting with its token, and the right. */
import { type AdminOptions, valuesOf } from '../admin/index.js';
import { type PulsarClient, type Refusal, SERVER_ERROR, type TokenProvider } from '../protocol/index.js';

interface Credentials extends Pick<AdminOptions, 'token' | 'layoutToken' | 'certificate'> {
  readonly name: string;
}

/** Only a super-user may send these requests. */
const OF_SUPER_USER = /^(tenants|brokers|broker-stats|clusters|segments)(\/|$)/;

const PREFIX =
  'subscriptions that begin with its name, as subscriptionAuthMode demands; see the setting subscriptionPrefix';

export function adminWithRoles(credentials: AdminOptions & Credentials): AdminOptions {
  const explainRefusal: AdminOptions['explainRefusal'] = ({ method, path, as = 'data' }, said) => {
    const [, tenant, namespace] = path.split(/[/?]/);
    const admin = OF_SUPER_USER.test(path) ? 'to be a super-user' : `to be an admin of the tenant ${tenant}`;
    // Brokers also refuse a role if the namespace does not exist.
    const rights =
      method === 'GET'
        ? `consume on ${tenant}/${namespace}, if that namespace exists there`
        : `produce and consume on ${tenant}/${namespace}`;
    return refusalText(credentials, as, as === 'data' ? rights : admin, said);
  };
  return { ...credentials, explainRefusal };
}

export function clientWithRoles(client: PulsarClient, credentials: Credentials): PulsarClient {
  const explained = async <T extends { readonly type: string }>(
    asked: Promise<T | Refusal>,
    right: string,
    topic: string,
  ): Promise<T | Refusal> => {
    const result = await asked;
    if (!('code' in result) || result.code !== SERVER_ERROR.authorization) return result;
    const namespace = topic.split('/').slice(2, 4).join('/');
    return { ...result, message: await refusalText(credentials, 'data', `${right} on ${namespace}`, result.message) };
  };
  return {
    ...client,
    openProducer: (options, events) => explained(client.openProducer(options, events), 'produce', options.topic),
    subscribe: (options, events) => explained(client.subscribe(options, events), 'consume', options.topic),
    getSchema: (topic, version) => explained(client.getSchema(topic, version), 'consume', topic),
    getOrCreateSchema: (topic, schema) => explained(client.getOrCreateSchema(topic, schema), 'produce', topic),
  };
}

async function refusalText(given: Credentials, as: 'data' | 'layout', need: string, said: string): Promise<string> {
  const { name, token, layoutToken, certificate } = given;
  const [setting, provider] = as === 'layout' && layoutToken ? ['layoutToken', layoutToken] : ['token', token];
  const role = await roleIn(provider);
  const who = provider
    ? `the role ${role === undefined ? '' : `${role} `}of the setting ${setting}`
    : certificate
      ? 'the role of the setting certificate'
      : 'a client without the setting token';
  const absent = as === 'layout' && !layoutToken ? ', because no layoutToken is set' : '';
  const lacking = said.includes('prefixed by the authentication role') ? PREFIX : need;
  return `on cluster ${name}, ${who} needs ${lacking}${absent} (${said})`;
}

/** True if an error, however it was passed on, has the text of a refusal of rights. */
export function namesMissingRight(text: string): boolean {
  return /on cluster \S+, .* the setting (token|layoutToken|certificate) needs /.test(text);
}

/** The subject of a JSON web token, which brokers take as the role by default. It is no secret. */
async function roleIn(provider: TokenProvider | undefined): Promise<string | undefined> {
  try {
    const [, claims = ''] = ((await provider?.()) ?? '').split('.');
    const { sub } = valuesOf(JSON.parse(Buffer.from(claims, 'base64url').toString()));
    return typeof sub === 'string' ? sub : undefined;
  } catch {
    return undefined;
  }
}
