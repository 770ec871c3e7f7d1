// Reads the grain OrderBook through the partners' document. Nothing is cast, so the compiler checks each member.
import createClient from 'openapi-fetch';
import type { paths } from './api.partner.js';

declare const process: { argv: string[] };
const client = createClient<paths>({ baseUrl: process.argv[2] });
const params = { query: { key: 'book' } };
const file = (body: paths['/v1/grains/OrderBook/File']['post']['requestBody']['content']['application/json']) =>
  client.POST('/v1/grains/OrderBook/File', { params, body });

await file({ order: {} });
const state = (await client.GET('/v1/grains/OrderBook/state', { params })).data!;
console.log(`state: ${BigInt(state.$fields!.last!.id!)} ${state.state!.turnover} ${state.orders!.count}`);
void state.state!.reserve?.sealedFor.join();
// @ts-expect-error: the state has no such member.
void state.state!.profit;

const [entry] = (await client.GET('/v1/grains/OrderBook/entries/orders', { params })).data!.entries!;
console.log(`entry: ${BigInt(entry.key)} ${entry.value.hash} ${JSON.stringify(entry.value) === JSON.stringify(state.$fields!.last)}`);
console.log(`prices: ${(await client.GET('/v1/grains/OrderBook/entries/prices', { params })).data!.entries}`);
const found = await client.GET('/v1/grains/OrderBook/indexes/LastId/states', { params: { query: { value: [`${entry.key}`] } } });
console.log(`found: ${found.data!.grains.map((grain) => `${grain.key} ${grain.state.state!.turnover}`)}`);

const { error } = await file({ order: entry.value });
if (error && 'exception' in error && error.exception === 'OrleansPbft.ReplicatedGrains.Tests.GeneratedClients.RenumberingException')
  console.log(`error: ${error.code} ${BigInt(error.fields.id)}`);
console.log(`without the role: ${(await client.POST('/v1/grains/OrderBook/Close', { params })).error?.code}`);
await client.POST('/v1/grains/OrderBook/File', { params: { query: { key: 'copy' } }, body: { order: entry.value } });
const copy = (await client.GET('/v1/grains/OrderBook/state', { params: { query: { key: 'copy' } } })).data;
console.log(`copy: ${JSON.stringify(copy) === JSON.stringify(state)}`);
const scan = `${'a'.repeat(32)}-3-${'b'.repeat(64)}`;
const attached: string = (await client.POST('/v1/grains/OrderBook/Attach', { params, body: { scan } })).data!.answer;
console.log(`file: ${attached === scan}`);
