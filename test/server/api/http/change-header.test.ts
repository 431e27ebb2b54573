import { expect, test } from 'vitest';
import { ServedNode } from '../listeners/support/served.ts';
import { sendRequest } from './support/request.ts';

test.each([
  ['new', 201, expect.stringMatching(/^\d+:[0-9a-f]{8}$/)],
  ['0:0A1B2C3D', 201, '0:0a1b2c3d'],
  ['41', 400, undefined],
])('the response to "Doozer-Change: %s" has the id that is recorded', async (given, status, id) => {
  const served = await ServedNode.open({});
  served.node.found();
  const headers = { 'doozer-change': given };
  const response = await sendRequest(served, 'PUT /v1/tree/a', { headers, body: '' });
  expect([response.status, response.headers['doozer-change']]).toEqual([status, id]);
});

test.each([
  ['message=a+b%0A%E2%82%AC', 201, /^\d+:/],
  ['raise the limit', 400, /unknown field.*message=/],
  ['undoes=41%3A0A1B2C3D', 400, /invalid change to undo/],
  ['action=%1B', 400, /printable ASCII/],
  [`message=${'%E2%82%AC'.repeat(342)}`, 400, /more than 1024 bytes/],
])('checks the header Doozer-Purpose: %#', async (purpose, status, expected) => {
  const served = await ServedNode.open({});
  served.node.found();
  const headers = { 'doozer-purpose': purpose };
  const response = await sendRequest(served, 'PUT /v1/tree/a', { headers, body: '' });
  expect([response.status, response.headers['doozer-change'] ?? response.text]).toEqual([
    status,
    expect.stringMatching(expected),
  ]);
});
