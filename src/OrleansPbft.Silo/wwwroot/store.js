// Puts and gets keys, and submits commands to the application's own services, through the HTTP API.

import { complain, say } from './answer.js';
import { ApiError, change, read } from './api.js';
import { byId, el, replace, setAttribute, show } from './dom.js';
import { list } from './format.js';

const builtIn = ['KeyValueStore', 'Counter', 'Clients', 'Grains', 'Configuration', 'TransparencyLog']; // they do not take JSON, or have a panel of their own
const waiting = 'Waiting until f + 1 replicas give the same answer.';

export class StoreForm {
  #isBusy = false;
  #services = null;

  /** on.begin is called before each write, and on.written(sequence) after it. on.used(key) is called after each Put and Get. */
  constructor(on) {
    this.on = on;
    this.key = byId('kv-key');
    this.value = byId('kv-value');
    this.service = byId('command-service');
    this.command = byId('command');
    byId('kv-form').addEventListener('submit', (event) => this.#ask(event, (began) => this.#useStore(event.submitter?.value ?? 'put', began)));
    byId('command-form').addEventListener('submit', (event) => this.#ask(event, (began) => this.#submit(began)));
  }

  /** Shows the forms for which the cluster has a service. */
  update(services) {
    if (services === this.#services) return;
    this.#services = services;
    const names = services.split(',');
    const own = names.filter((name) => !builtIn.includes(name));
    show(byId('kv-form'), names.includes('KeyValueStore'));
    show(byId('command-form'), own.length > 0);
    replace(this.service, ...own.map((name) => el('option', {}, name)));
  }

  async #ask(event, ask) {
    event.preventDefault(); // the page's policy forbids submitting forms
    if (this.#isBusy) return;
    this.#isBusy = true;
    setAttribute(byId('answer'), 'aria-busy', true);
    try {
      await ask(performance.now());
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      complain(error.message);
    } finally {
      this.#isBusy = false;
      setAttribute(byId('answer'), 'aria-busy', null);
    }
  }

  async #useStore(what, began) {
    const key = this.key.value;
    const path = `/v1/kv/${encodeURIComponent(key)}`;
    if (key === '' || key === '.' || key === '..') {
      complain('A key must have at least one character. The keys . and .. are not possible here, because they cannot be in a path.');
    } else if (what === 'put') {
      say(`Putting ${key} = ${this.value.value}`, waiting);
      this.on.begin();
      const written = await change('PUT', path, { value: this.value.value });
      say(`${key} = ${this.value.value}`, `version ${written.version}, ${agreement(written, began)}`);
      this.on.written(written.sequence);
      this.on.used(key);
    } else {
      const found = await read(path).finally(() => this.on.used(key)); // a deleted key has a history too
      say(`${key} = ${found.value ?? `${found.valueBase64} (base64)`}`, `version ${found.version}, ${agreement(found, began)}`);
    }
  }

  async #submit(began) {
    say(`Submitting ${this.command.value}`, waiting);
    this.on.begin();

    // The command is sent as it was typed, because JSON.parse would round large numbers.
    const done = await change('POST', '/v1/operations', `{"service":${JSON.stringify(this.service.value)},"command":${this.command.value}}`);
    say(`Answer: ${JSON.stringify(done.answer ?? null)}`, agreement(done, began));
    this.on.written(done.sequence);
  }
}

function agreement(answer, began) {
  const how = answer.read === 'quorum' ? ', by quorum read' : '';
  return `sequence ${answer.sequence}, view ${answer.view}, agreed by replicas ${list(answer.replicas)}${how}, in ${Math.round(performance.now() - began)} ms`;
}
