/** Validates the fields of a credential. Errors quote only names and IDs: other fields may contain a misplaced password. */
import { IsthmusError, show } from '../../modules/errors.js';
import { fromBase64 } from './bytes.js';

/** The allowed length of a password in bytes of UTF-8. Target servers hash passwords with bcrypt, which supports at most 72. */
const PASSWORD_BYTES = { least: 24, most: 72 } as const;
const STRONG_BYTES = 32;
const PAUSE_REASON_BYTES = 256;

const NAME = /^[a-z][a-z0-9-]{0,62}$/;
const USERNAME = /^[A-Za-z0-9._-]{1,64}$/;
const PRINTABLE = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]*$/u;

/**
 * True for a master secret that looks random: at least 32 bytes that are not all equal, in hex or padded base64. Hex must have
 * digits and letters. Base64 must have upper case, lower case, and a digit, `+` or `/`. Surrounding white space is ignored here,
 * but is part of the key.
 */
export function isStrongSecret(secret: string): boolean {
  const bytes = drawnBytes(secret.trim());
  return bytes !== undefined && bytes.length >= STRONG_BYTES && bytes.some((byte) => byte !== bytes[0]);
}

function drawnBytes(text: string): Buffer | undefined {
  const isHex = /^(?:[0-9a-fA-F]{2})+$/.test(text) && /[0-9]/.test(text) && /[a-fA-F]/.test(text);
  if (isHex) return Buffer.from(text, 'hex');
  return /[a-z]/.test(text) && /[A-Z]/.test(text) && /[0-9+/]/.test(text) ? fromBase64(text) : undefined;
}

/** Refuses lone surrogates too: UTF-8 replaces them all by the same character, so different passwords would become equal. */
export function checkPassword(value: unknown, least: number = PASSWORD_BYTES.least): string {
  const { most } = PASSWORD_BYTES;
  const bytes = typeof value === 'string' && !/\p{Surrogate}/u.test(value) ? Buffer.byteLength(value) : 0;
  if (bytes >= least && bytes <= most) return value as string;
  return refuse(`a password must be text with ${least}..${most} bytes of UTF-8`);
}

export function checkRemoteName(value: unknown): string {
  if (typeof value === 'string' && NAME.test(value)) return value;
  return refuse(`remote name is ${show(value)}: it must be a letter a-z, then up to 62 of a-z, 0-9 and hyphen`);
}

export function checkUsername(value: unknown): string {
  if (typeof value === 'string' && USERNAME.test(value)) return value;
  return refuse('a user name must be 1..64 of letters, digits, dot, underscore and hyphen');
}

export function checkPauseReason(value: unknown): string {
  if (typeof value === 'string' && PRINTABLE.test(value) && Buffer.byteLength(value) <= PAUSE_REASON_BYTES) {
    return value;
  }
  return refuse(`a reason for a pause must be printable text of at most ${PAUSE_REASON_BYTES} bytes`);
}

function refuse(message: string): never {
  throw new IsthmusError('invalidArgument', message);
}
