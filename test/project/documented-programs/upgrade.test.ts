/** The list of deliberate breaks. */
import { expect, it } from 'vitest';
import { faultsOfBreaks, upgraded } from '../../../scripts/documented-programs/upgrade.js';

const DOCUMENTS = new Map([
  ['README.md', 'open(a); open(b);'],
  ['docs/other.md', 'open(c);'],
]);
const STEP = 'Rename `open` to `start`';
const BREAK = { step: STEP, edits: [{ files: ['README.md'], from: 'open(', to: '$&start(' }] };

function changelog({ breaking = '', upgrading = '', earlier = '' }) {
  return [
    '# Changelog',
    '## 2.0.0 (unreleased)',
    '### Library',
    `#### Breaking\n\n${breaking}`,
    `#### Upgrading the library from 1.0.0\n\n${upgrading}`,
    '## 1.0.0',
    '### Library',
    `#### Upgrading the library from 0.9.0\n\n${earlier}`,
  ].join('\n\n');
}

it('a step replaces each occurrence in its files with plain text, and changes no other file', () => {
  expect([...upgraded(DOCUMENTS, [BREAK]).values()]).toEqual(['$&start(a); $&start(b);', 'open(c);']);
  expect(DOCUMENTS.get('README.md')).toBe('open(a); open(b);');
});

it('a step is accepted if the changelog has its words under "Upgrading", also across a line break', () => {
  const text = changelog({ upgrading: '- Rename `open`\n  to `start` in each call.' });
  expect(faultsOfBreaks([BREAK], DOCUMENTS, text, '1.0.0')).toEqual([]);
});

it.each([
  ['lacks it', STEP, {}],
  ['has it only under another heading', STEP, { breaking: STEP }],
  ['has it only for the last release', STEP, { earlier: STEP }],
  ['cannot have it, because it has no words', ' ', { upgrading: STEP }],
])('a step is a fault if the changelog %s', (_, step, parts) => {
  expect(faultsOfBreaks([{ ...BREAK, step }], DOCUMENTS, changelog(parts), '1.0.0')).toEqual([
    `the step "${step}" is not in the changelog, under "Upgrading" of a version after 1.0.0`,
  ]);
});

it('an edit is a fault for each file in which it finds nothing to replace', () => {
  const edits = [{ files: ['README.md', 'docs/other.md', 'docs/absent.md'], from: 'open(a)', to: '' }];
  expect(faultsOfBreaks([{ step: STEP, edits }], DOCUMENTS, changelog({ upgrading: STEP }), '1.0.0')).toEqual([
    expect.stringContaining('which docs/other.md of 1.0.0 does not have'),
    expect.stringContaining('which docs/absent.md of 1.0.0 does not have'),
  ]);
});
