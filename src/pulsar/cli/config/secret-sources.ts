/** The settings that say where a secret comes from. The configuration never contains the secret itself. */
import { z } from 'zod';
import { fileIn, ISSUER_URL } from './addresses.js';
import { isGroup } from './document.js';
import { type Context, group, one, optional, refuse, required, text } from './values.js';
import { variableIn } from './variables.js';

/** The source of a secret. It is read again each time it is needed, so that it can be replaced while the program runs. */
export type SecretSource = { readonly file: string } | { readonly env: string };
export type OAuth2Config = z.output<ReturnType<typeof oauth2Schema>>;
export type TokenSource = SecretSource | { readonly oauth2: OAuth2Config };

const TEXT = one(text(/./, 'a text'));

function places(folder: string) {
  // `env: ${NAME}` is not expanded, because the secret would then be taken for the name of a variable.
  const name = z.preprocess((given) => (typeof given === 'string' ? (variableIn(given) ?? given) : given), TEXT);
  return {
    file: optional(one(fileIn(folder)), { about: 'A file with the secret' }),
    env: optional(name, { about: 'The name of an environment variable with the secret' }),
  };
}

/** Accepts exactly one of the keys of `shape`, and the short forms `${NAME}` and `file:///path`. */
function source<Shape extends z.ZodRawShape>(shape: Shape) {
  const choices = Object.keys(shape).map((key) => `{ ${key}: ... }`);
  const fail = (context: Context) =>
    refuse(
      context,
      `the value is not one of ${choices.join(', ')}: the configuration must not contain the secret itself`,
    );
  const longForm = (given: unknown, context: Context) => {
    if (isGroup(given)) return given;
    const env = typeof given === 'string' ? variableIn(given) : undefined;
    if (env !== undefined) return { env };
    return typeof given === 'string' && given.startsWith('file:') ? { file: given } : fail(context);
  };
  return z
    .preprocess(longForm, group(shape))
    .superRefine((sources, context) => void (Object.keys(sources).length === 1 || fail(context)))
    .meta({ type: ['object', 'string'] });
}

function oauth2Schema(folder: string) {
  const secret = source(places(folder)).transform((given) => given as SecretSource);
  return group({
    issuerUrl: required(one(ISSUER_URL), { about: 'The URL of the OAuth2 server' }),
    clientId: optional(TEXT, { about: 'The id of the client' }),
    clientSecret: optional(secret, {
      about: 'Where the secret of the client is: `{ file: NAME }` or `{ env: NAME }`',
    }),
    credentialsFile: optional(one(fileIn(folder)), {
      about:
        "In place of `clientId` and `clientSecret`: the JSON file of Pulsar's clients, with `client_id` and `client_secret`",
    }),
    audience: optional(TEXT, { about: 'The audience to ask for' }),
    scope: optional(TEXT, { about: 'The scopes to ask for, with spaces between them' }),
  }).transform(({ clientId: id, clientSecret: secret, credentialsFile, ...server }, context) => {
    const pair = id === undefined || secret === undefined ? undefined : { id, secret };
    const file = credentialsFile === undefined ? undefined : { credentialsFile };
    const client = pair ?? file;
    if (client !== undefined && (pair === undefined || file === undefined)) return { ...server, client };
    return refuse(context, 'either clientId and clientSecret or a credentialsFile is needed');
  });
}

export function tokenSchema(folder: string) {
  const oauth2 = optional(oauth2Schema(folder), {
    about: 'An OAuth2 server that gives tokens for client credentials',
    table: 'oauth2',
  });
  return source({ ...places(folder), oauth2 }).transform((given) => given as TokenSource);
}
