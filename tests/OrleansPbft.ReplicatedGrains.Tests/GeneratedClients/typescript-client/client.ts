// Calls the grain OrderDesk. The compiler checks each path, argument and result against api.d.ts.
// All answers pass plain JSON.parse.
import createClient from 'openapi-fetch';
import type { components, paths } from './api.js';

type Payment = components['schemas']['PaymentCard' | 'PaymentCash'];

declare const process: { argv: string[] };
const client = createClient<paths>({ baseUrl: process.argv[2] });
const query = { key: 'no. 47/11' };
const copy = { query: { key: 'copy' } };

console.log(`missing: ${(await client.POST('/v1/grains/OrderDesk/Load', { params: copy })).data!.answer}`);
const order = (await client.POST('/v1/grains/OrderDesk/Load', { params: { query } })).data!.answer!;
const payment = order.payment as Payment;
console.log(`id: ${BigInt(order.id!)}`);
console.log(`rate: ${payment.$type === 'by-card' && payment.rate}`);
const saved = await client.POST('/v1/grains/OrderDesk/Save', { params: copy, body: { order: { ...order, memo: 'edited' } } });
if (saved.error) throw new Error(`${saved.error.detail}`);
const defaults = { query: { key: 'defaults' } };
await client.POST('/v1/grains/OrderDesk/Save', { params: defaults, body: { order: { memo: 'edited' } } });
// @ts-expect-error: the text of a remark has no default.
const lacking = await client.POST('/v1/grains/OrderDesk/Save', { params: defaults, body: { order: { remark: {} } } });
console.log(`lacking: ${lacking.response.status}`);

const params = { path: { grain: 'OrderDesk' }, query };
const state: any = (await client.GET('/v1/grains/{grain}/state', { params })).data;
console.log(`state: ${state.$fields.order.id}`);
const events = await client.GET('/v1/grains/OrderDesk/events', { params: { query }, parseAs: 'stream' });
const event = await firstEvent(events.response);
console.log(`event: ${event.name === 'Order' && BigInt(event.data.id!)}`);
// @ts-expect-error: an erased event has no data.
void event.data.id;

const renumber = (id: string, by?: number) =>
  client.POST('/v1/grains/OrderDesk/Renumber', { params: { query, header: { 'Idempotency-Key': id } }, body: { by } });
const { error } = await renumber('shrink', -1);
console.log(`refused: ${error?.code} ${error?.detail} ${JSON.stringify(error?.fields)}`);
console.log(`repeated: ${(await renumber('once')).data?.answer} ${(await renumber('once')).data?.answer}`);
// @ts-expect-error: a read-only method takes no id.
const readOnce = await client.POST('/v1/grains/OrderDesk/Load', { params: { query, header: { 'Idempotency-Key': 'read' } } });
console.log(`read with an id: ${readOnce.response.status}`);
// @ts-expect-error: a Boolean is no number.
const mistyped = await client.POST('/v1/grains/OrderDesk/Renumber', { params: { query }, body: { by: true } });
console.log(`mistyped: ${mistyped.response.status}`);

const header = { 'Pbft-User': JSON.stringify({ name: 'ada@bank' }) };
const forUser = await client.POST('/v1/grains/OrderDesk/Load', { params: { query, header } });
console.log(`without a grant: ${forUser.response.status}`);

const counter = await client.POST('/v1/kv/{key}/increment', { params: { path: { key: 'counter' } }, body: { by: order.id } });
console.log(`counter: ${BigInt(counter.data!.value)}`);

async function firstEvent(response: Response): Promise<components['schemas']['OrderDeskEvent']> {
  const reader = response.body!.getReader();
  for (let text = ''; ; ) {
    const { value, done } = await reader.read();
    if (done) throw new Error(`The stream ended without an event: ${text}`);
    text += new TextDecoder().decode(value);
    const line = /^data: (\{.*)\n/m.exec(text);
    if (line === null) continue;
    await reader.cancel();
    return JSON.parse(line[1]);
  }
}
