/** The rule that hides secrets in the texts of servers. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { couldBeWord, withoutSecrets } from '../../src/platform/index.js';

it.each([
  ['hunter22', 'refused client_secret=hunter22&scope=a', 'refused client_secret=[secret]&scope=a'],
  ['p@ss w?', 'p%40ss%20w%3F, p%40ss+w%3F and p@ss w?', '[secret], [secret] and [secret]'],
  ['a"b\\c', JSON.stringify({ password: 'a"b\\c' }), '{"password":"[secret]"}'],
  ['abc', 'client_secret%3Dabc%26scope', 'client_secret%3D[secret]%26scope'],
  ['abc', JSON.stringify('refused:\nabc'), JSON.stringify('refused:\n[secret]')],
  ['\ud800x', 'refused %EF%BF%BDx', 'refused [secret]'],
  ['e', 'the message is too large', 'the message is too large'],
  ['1', 'connect ECONNREFUSED 127.0.0.1:9091', 'connect ECONNREFUSED 127.0.0.1:9091'],
  ['', 'refused', 'refused'],
])('with the secret %j, `%s` is shown as `%s`', (secret, text, shown) => {
  expect(withoutSecrets(text, secret)).toBe(shown);
});

it('a secret that is part of another secret, or of the replacement, leaves no piece of either', () => {
  expect(withoutSecrets('a secret, a secret:42', 'secret', 'secret:42')).toBe('a [secret], a [secret]');
});

it('a secret of any length is hidden as it is, in JSON, in a URL and in a form', async () => {
  const secrets = fc.string({ unit: 'grapheme', minLength: 1, maxLength: 30 }).filter((text) => !/[«»]/.test(text));
  await fc.assert(
    fc.property(secrets, (secret) => {
      const inForm = new URLSearchParams({ a: secret }).toString().slice('a='.length);
      for (const quoted of [secret, JSON.stringify(secret).slice(1, -1), encodeURIComponent(secret), inForm]) {
        expect(withoutSecrets(`«${quoted}»`, secret)).toBe('«[secret]»');
      }
    }),
  );
});

it('only a short run of letters, or of other signs, can be a word of a server', () => {
  const secrets = ['found', 'Namespace', '404', '-', 'hunter22', 'p@ss', 'abcdefghijklmnop'];
  expect(secrets.filter(couldBeWord)).toEqual(['found', 'Namespace', '404', '-']);
});

it.each([
  ['PHP', String.raw`q83v\/eJ&C==`],
  ['Go', String.raw`q83v/eJ\u0026C==`],
  ['Gson', String.raw`q83v/eJ\u0026C\u003d\u003d`],
])('a secret is hidden in the JSON of %s', (_, spelling) => {
  expect(withoutSecrets(`{"reason":"bad ${spelling}"}`, 'q83v/eJ&C==')).toBe('{"reason":"bad [secret]"}');
});
