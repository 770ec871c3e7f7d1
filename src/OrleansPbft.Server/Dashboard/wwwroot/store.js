// Puts and gets keys through the HTTP API.

import { complain, say } from './answer.js';
import { ApiError, change, read } from './api.js';
import { byId, setAttribute, show } from './dom.js';
import { duration, list } from './format.js';

const waiting = 'Waiting until f + 1 replicas give the same answer.';

export class StoreForm {
  #isBusy = false;

  /** on.begin is called before each write, and on.written(sequence) after it. on.used(key) is called after each Put and Get. */
  constructor(on) {
    this.on = on;
    this.key = byId('kv-key');
    this.value = byId('kv-value');
    byId('kv-form').addEventListener('submit', (event) => this.#ask(event, (began) => this.#useStore(event.submitter?.value ?? 'put', began)));
    // The store has no call ids, so the second half of a double click, and a key that is held down, send nothing.
    byId('kv-form').addEventListener('click', (event) => event.detail > 1 && event.target.type === 'submit' && event.preventDefault());
    byId('kv-form').addEventListener('keydown', (event) => event.repeat && event.key === 'Enter' && event.preventDefault());
  }

  /** Shows the form if the cluster has a key-value store. */
  update(services) {
    show(byId('kv-form'), services.split(',').includes('KeyValueStore'));
  }

  async #ask(event, ask) {
    event.preventDefault(); // the Content Security Policy forbids submitting forms
    if (this.#isBusy) return;
    this.#isBusy = true;
    event.submitter?.focus(); // in a field, the arrow keys would not step through the diagram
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
      const found = await read(path).finally(() => this.on.used(key)); // also after a 404, because a deleted key still has a history to show
      say(`${key} = ${found.value ?? `${found.valueBase64} (base64)`}`, `version ${found.version}, ${agreement(found, began)}`);
    }
  }
}

function agreement(answer, began) {
  const how = answer.read === 'quorum' ? ', by quorum read' : '';
  return `sequence ${answer.sequence}, view ${answer.view}, agreed by replicas ${list(answer.replicas)}${how}, in ${duration(1000 * (performance.now() - began))}`;
}
