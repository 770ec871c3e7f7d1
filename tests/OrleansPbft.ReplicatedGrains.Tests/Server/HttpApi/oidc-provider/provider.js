// Runs a provider on loopback. Each line of input is "NUMBER COMMAND ARGUMENT", and gets the line "NUMBER: RESULT".
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import Provider from 'oidc-provider';

let isUp = true;
let serve;
let wanted;
const server = createServer((request, response) => (isUp ? serve(request, response) : request.socket.destroy()));
await once(server.listen(0, '127.0.0.1'), 'listening');
const issuer = `http://127.0.0.1:${server.address().port}`;

/** Replaces the provider with one that has only a new key. */
function rotate() {
  const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' });
  serve = new Provider(issuer, {
    jwks: { keys: [{ ...key, kid: randomUUID() }] },
    clients: [{ client_id: 'test', client_secret: 'secret', grant_types: ['client_credentials'], redirect_uris: [], response_types: [] }],
    ttl: { ClientCredentials: 3600 },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: { getResourceServerInfo: () => ({ scope: '', audience: 'pbft', accessTokenFormat: 'jwt' }) },
    },
    formats: { customizers: { jwt: (_context, _token, jwt) => void Object.assign(jwt.payload, wanted) } },
  }).callback();
}

const commands = {
  issuer: () => issuer,
  rotate,
  down: () => (isUp = false),
  up: () => (isUp = true),
  async token(claims) {
    wanted = Object.fromEntries(Object.entries(JSON.parse(claims)).map(([name, value]) => [name, value ?? undefined]));
    const response = await fetch(`${issuer}/token`, {
      method: 'POST',
      headers: { Authorization: `Basic ${btoa('test:secret')}` },
      body: new URLSearchParams({ grant_type: 'client_credentials', resource: 'urn:silo' }),
    });
    if (!response.ok) throw new Error(await response.text());
    return (await response.json()).access_token;
  },
};

rotate();
for await (const line of createInterface({ input: process.stdin })) {
  const [number, command, ...argument] = line.split(' ');
  console.log(`${number}: ${await commands[command](argument.join(' '))}`);
}
server.close();
