import { runInNewContext } from 'node:vm';
import { expect, it, vi } from 'vitest';
import { IsthmusError, messageOf, NewerVersionError } from '../../src/modules/errors.js';

it('an error of another copy of the package is an IsthmusError, and other values are not', async () => {
  vi.resetModules();
  const other = await import('../../src/modules/errors.js');
  expect(other.IsthmusError).not.toBe(IsthmusError);
  const values = [
    new other.IsthmusError('tooLarge', ''),
    new Error(),
    { name: 'IsthmusError', code: 'tooLarge' },
    null,
    1,
  ];
  expect(values.map((value) => value instanceof IsthmusError)).toEqual([true, false, false, false, false]);
});

it('a subclass of IsthmusError accepts only its own errors', () => {
  const values = [new NewerVersionError(''), new IsthmusError('invalidState', '')];
  expect(values.map((value) => value instanceof NewerVersionError)).toEqual([true, false]);
});

it('messageOf returns the message of an error of another realm', () => {
  expect(messageOf(runInNewContext('new Error("the disk is full")'))).toBe('the disk is full');
});
