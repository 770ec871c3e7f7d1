import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';

export const packageRoot = new URL('../../', import.meta.url);

/** Reads a file that the tests of .NET read too. */
export const readShared = (path: string) => readFileSync(new URL(`../../tests/${path}`, packageRoot), 'utf8');

export async function failureOf<Failure>(
  type: new (...args: never[]) => Failure,
  work: Promise<unknown>,
): Promise<Failure> {
  const failure = await work.then(
    () => 'a result',
    (error: unknown) => error,
  );
  assert.ok(failure instanceof type, `Expected a ${type.name}, but got ${String(failure)}`);
  return failure;
}

/** Serves HTTP until the test ends, and returns the address. */
export async function serve(
  context: TestContext,
  handle: (request: IncomingMessage, response: ServerResponse) => unknown,
): Promise<string> {
  const server = createServer(handle).listen(0, '127.0.0.1');
  server.keepAliveTimeout = 0; // on a slow machine, a request could meet a connection that is closing
  context.after(() => {
    server.close().closeAllConnections();
  });
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
