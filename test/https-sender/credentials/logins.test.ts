/** Tests the cache of decrypted credentials: when a remote's password is decrypted, evicted, and added to a request. */
import { describe, expect, it } from 'vitest';
import { RemoteLogin, RemoteLogins, type SealedRemote } from '../../../src/https-sender/credentials/index.js';
import { refusal } from '../../support/expect.js';
import { BINDING, keysOf } from './fixture.js';

const keys = keysOf('next', 'hex');

function remote(name: string, password: string, credentialVersion = 1): SealedRemote {
  const binding = { ...BINDING, name, url: `https://${name}.example` };
  return { binding, envelope: keys.seal(binding, password).envelope, credentialVersion };
}

const shown = (logins: RemoteLogins, remotes: readonly SealedRemote[]) =>
  [...logins.of(remotes)].map(([name, login]) => {
    if (!(login instanceof RemoteLogin)) return login;
    const value = login.authorizationFor(`https://${name}.example/v1/topics/t`);
    return Buffer.from(value.replace('Basic ', ''), 'base64').toString();
  });

describe('the logins of remotes', () => {
  it('B79 (wrong receiver): each remote gets its own credential', () => {
    const logins = new RemoteLogins(keys);
    const [b, c] = [remote('b', 'of b'), remote('c', 'of c')];
    expect(shown(logins, [b, c])).toEqual(['repl-from-a:of b', 'repl-from-a:of c']);
    expect(shown(logins, [remote('b', 'new', 2), c])).toEqual(['repl-from-a:new', 'repl-from-a:of c']);
    expect(logins.decrypts).toBe(3);
  });

  it.each<[string, (was: SealedRemote) => SealedRemote, string, decrypts: number]>([
    ['an unchanged remote is not decrypted again', (was) => ({ ...was }), 'repl-from-a:old', 0],
    ['a new password is decrypted', () => remote('b', 'new', 2), 'repl-from-a:new', 1],
    [
      'another password is decrypted, also if a restored registry has the old version number',
      () => remote('b', 'other'),
      'repl-from-a:other',
      1,
    ],
    [
      'a remote that was created again under the same name cannot use the old credential',
      (was) => ({ ...was, binding: { ...was.binding, id: '0'.repeat(16) } }),
      'doesNotOpen',
      1,
    ],
    [
      'a changed URL makes the old credential unreadable',
      (was) => ({ ...was, binding: { ...was.binding, url: BINDING.url } }),
      'doesNotOpen',
      1,
    ],
  ])('a login is decrypted only when its credential has changed: %s', (_, change, expected, decrypts) => {
    const logins = new RemoteLogins(keys);
    const was = remote('b', 'old');
    expect(shown(logins, [was])).toEqual(['repl-from-a:old']);
    const changed = change(was);
    for (let read = 0; read < 2; read++) expect(shown(logins, [changed])).toEqual([expected]);
    expect(logins.decrypts).toBe(1 + decrypts);
  });
});

describe('B75 (redirect): the URLs that get a login', () => {
  const login = new RemoteLogin(BINDING, 'a password of many words', '');

  it.each<[string, boolean]>([
    ['https://narad.example:8443/eu/v1/topics/t', true],
    ['https://NARAD.example:8443/eu/v1/users', true],
    ['https://narad.example:8443/v1/users', false],
    ['https://narad.example:8443/europe/v1/users', false],
    ['https://narad.example:8443/eu/../v1/users', false],
    ['https://narad.example:8443/eu/%2e%2e/v1/users', false],
    ['https://narad.example/eu/v1/users', false],
    ['https://narad.example:9443/eu/v1/users', false],
    ['http://narad.example:8443/eu/v1/users', false],
    ['https://eu.narad.example:8443/eu/v1/users', false],
    ['https://narad.example:8443@evil.example/eu/v1/users', false],
    ['https://someone@narad.example:8443/eu/v1/users', false],
    ['http://169.254.169.254/', false],
    ['/eu/v1/users', false],
    ['', false],
  ])('the login is sent to "%s" only if this is a URL of the remote', (url, goes) => {
    expect(refusal(() => login.authorizationFor(url))).toBe(goes ? undefined : 'invalidArgument');
  });

  it('a URL with a Latin-1 letter still gets the login after Node has optimised the check', () => {
    const own = new RemoteLogin({ ...BINDING, url: 'https://xn--strae-oqa.example' }, 'a password', '');
    const headers = Array.from({ length: 50_000 }, () => own.authorizationFor('https://straße.example/v1/users'));
    expect(new Set(headers).size).toBe(1);
  });
});
