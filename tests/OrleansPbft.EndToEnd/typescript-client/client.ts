// Calls the sample Register. The compiler checks each path, argument and result against api.d.ts.
import createClient from 'openapi-fetch';
import type { paths } from './api.js';

declare const process: { argv: string[] };
const client = createClient<paths>({ baseUrl: process.argv[2] });
const query = { key: 'no. 47/11' };

const issue = (id: string) =>
  client.POST('/v1/grains/Certificate/Issue', {
    params: { query, header: { 'Idempotency-Key': id } },
    body: { part: 'Turbine blade', validUntil: '2030-12-31' },
  });

const before = await client.POST('/v1/grains/Certificate/Show', { params: { query } });
const [first, repeated, second] = [await issue('a'), await issue('a'), await issue('b')];
const revoked = await client.POST('/v1/grains/Certificate/Revoke', { params: { query }, body: { reason: 'Cracked' } });
// @ts-expect-error: a reason is a string.
const mistyped = await client.POST('/v1/grains/Certificate/Revoke', { params: { query }, body: { reason: 7 } });

const part: string | undefined = first.data?.answer.part;
console.log(`before: ${before.data?.answer}`);
console.log(`issued: ${part}`);
console.log(`repeated: ${first.data?.answer.issuedAt === repeated.data?.answer.issuedAt}`);
console.log(`again: ${second.response.status} ${second.error?.detail}`);
console.log(`revoked: ${revoked.data?.answer.revoked}`);
console.log(`mistyped: ${mistyped.response.status}`);
