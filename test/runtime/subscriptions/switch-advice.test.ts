import { expect, it } from 'vitest';
import { switchAdvice } from '../../../src/runtime/subscriptions/switch-advice.js';

it.each(['a*', '-y', 'a b', '$(id)', 'a\nb'])('the status puts the name %j into no command', (name) => {
  const all = [switchAdvice(name, 's', 'west', 'east'), switchAdvice('t/n/t', name, 'west', 'east')];
  expect(all).toEqual(Array(2).fill('switch this subscription from west to east'));
});
