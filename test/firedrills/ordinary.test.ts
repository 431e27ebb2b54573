import { expect, test } from 'vitest';
import {
  findFailures,
  findFalseAlarms,
  findWrongAdvice,
} from '../../firedrills/ordinary/checks.ts';
import { listAdvice } from '../../firedrills/ordinary/status.ts';

test('an error, or an alarming word in plain text, is a false alarm', () => {
  const alarms = ['server1: {"level":"error","msg":"alarm"}', 'web1: doozer: web is failing: x'];
  const others = ['server1: {"level":"info","reason":"failed"}', 'web1: doozer: web is healthy'];
  expect(findFalseAlarms('idle', [...alarms, ...others])).toEqual(alarms);
});

test('an exception covers neither another step nor another program', () => {
  const fail = (error) => [{ name: 'sale', tookMs: 1, error }];
  expect(findFailures('retire-service', fail('503 none'))).toEqual([]);
  expect(findFailures('idle', fail('503 none'))).toHaveLength(1);
  expect(findFailures('retire-service', fail('the wrong program responded'))).toHaveLength(1);
});

test('the status may advise a restart only of the node that the operator has stopped', () => {
  const next = 'at 10.0.0.1:8046: `systemctl restart doozerd`';
  const status = { problems: [{ name: 'no-answer', cause: 'refused', next }] };
  const find = (serviced) => findWrongAdvice('restart-nodes', listAdvice(status, [serviced]));
  expect(find('10.0.0.1:8046')).toEqual([]);
  expect(find('10.0.0.2:8046')).toHaveLength(1);
});
