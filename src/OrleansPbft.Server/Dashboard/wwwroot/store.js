// Puts and gets keys through the HTTP API.

import { complain, say } from './answer.js';
import { ApiError, change, read } from './api.js';
import { byId, setAttribute, show } from './dom.js';
import { duration, list, visible, visibleKey } from './format.js';

const waiting = 'Waiting until f + 1 replicas give the same answer.';
const namedChars = 60;

export class StoreForm {
  #pending = null; // the request that waits for its answer
  #unsent = ''; // a sentence about the last request that the user has made meanwhile

  /** on.begin is called before each write, and on.written(sequence) after it. on.used(key) is called after each Put and Get. */
  constructor(on) {
    this.on = on;
    byId('kv-form').addEventListener('submit', (event) => {
      event.preventDefault(); // the Content Security Policy forbids submitting forms
      event.submitter?.focus(); // in a field, the arrow keys would not step through the diagram
      // The fields are read once, because the user may change them before the answer arrives.
      this.#ask({ key: byId('kv-key').value, value: event.submitter?.value === 'put' ? byId('kv-value').value : undefined });
    });
    byId('kv-key').addEventListener('keydown', (event) => {
      if (event.key !== 'Enter' || event.isComposing || event.defaultPrevented) return;
      event.preventDefault(); // the form's first button would overwrite the key
      byId('kv-form').requestSubmit(byId('kv-get'));
    });
  }

  /** Shows the form if the cluster has a key-value store. */
  update(services) {
    show(byId('kv-form'), services.split(',').includes('KeyValueStore'));
  }

  async #ask(request) {
    if (this.#pending !== null) {
      if (request.key === this.#pending.key && request.value === this.#pending.value) return;
      this.#unsent = ` Not sent, because that request was still waiting: ${nameOf(request)}`;
      say(nameOf(this.#pending), waiting + this.#unsent);
      return;
    }

    [this.#pending, this.#unsent] = [request, ''];
    setAttribute(byId('answer'), 'aria-busy', true);
    try {
      await this.#send(request, performance.now());
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      complain(error.message, `${nameOf(request)}${this.#unsent && '.'}${this.#unsent}`);
    } finally {
      this.#pending = null;
      setAttribute(byId('answer'), 'aria-busy', null);
    }
  }

  async #send({ key, value }, began) {
    if (key === '' || key === '.' || key === '..') {
      complain('A key must have at least one character. The keys . and .. are not possible here, because they cannot be in a path.');
      return;
    }

    const path = `/v1/kv/${encodeURIComponent(key)}`;
    const report = (shown, answer) => say(`${visibleKey(key)} = ${shown}`, `version ${answer.version}, ${agreement(answer, began)}${this.#unsent && '.'}${this.#unsent}`);
    say(nameOf({ key, value }), waiting);
    if (value === undefined) {
      const found = await read(path).finally(() => this.on.used(key)); // also after a 404, because a deleted key still has a history to show
      report(found.value ?? `${found.valueBase64} (base64)`, found);
    } else {
      this.on.begin();
      const written = await change('PUT', path, { value });
      report(value, written);
      this.on.written(written.sequence);
      this.on.used(key);
    }
  }
}

function nameOf({ key, value }) {
  const short = (text) => (text.length > namedChars ? `${text.slice(0, namedChars)}…` : text);
  return value === undefined ? `Get ${short(visibleKey(key))}` : `Put ${short(visibleKey(key))} = ${short(visible(value))}`;
}

function agreement(answer, began) {
  const how = answer.read === 'quorum' ? ', by quorum read' : '';
  return `sequence ${answer.sequence}, view ${answer.view}, agreed by replicas ${list(answer.replicas)}${how}, in ${duration(1000 * (performance.now() - began))}`;
}
