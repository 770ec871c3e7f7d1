// The forms that call one grain, as the silo or for one of its users.

import { ApiError, change, grainPath, read } from './api.js';
import { byId, el, replace } from './dom.js';
import { list, time } from './format.js';
import { Pages } from './pages.js';
import { linkToTrace } from './routes.js';
import { showText, showValue } from './values.js';

export class MethodsPanel {
  /** The { name, roles } for whom the forms call; undefined for the silo itself. */
  user;
  #caller = new Pages(byId('grain-caller'));
  #methods = new Pages(byId('grain-methods'));
  #forms = new Map(); // by method, so that another user does not empty the inputs
  #openMethods = () => {};
  #onCalled;

  constructor(onCalled) {
    this.#onCalled = onCalled;
    this.#caller.open(() => read('/v1/grains/caller'), ([silo]) => this.#showCaller(silo));
  }

  /** Nothing here is polled, because these reads go to all replicas. */
  open(type, key) {
    this.#forms.clear();
    this.#caller.refresh();
    this.#openMethods = () => this.#methods.open(
      () => read(grainPath([type.name, 'methods']), this.user),
      ([methods]) => this.#showMethods(type, key, methods),
      'Asking the replicas which methods you may call…');
    this.#openMethods();
  }

  /** Repeats only the reads that have failed, as in an outage. */
  refresh() {
    this.#caller.retry();
    this.#methods.retry();
  }

  /** Neither the methods nor the answers of one user stay under the name of another. */
  #choose(user) {
    if (JSON.stringify(user) === JSON.stringify(this.user)) return;
    this.user = user;
    this.#clearAnswers();
    this.#openMethods();
  }

  #showCaller({ client, named, consents }) {
    this.#choose(undefined);
    if (!named?.users) return explainGrant(client, named, consents);
    const { domain, roles } = named.users;
    const name = el('input', { placeholder: 'none', spellcheck: 'false', autocomplete: 'off' });
    const boxes = roles.map(() => el('input', { type: 'checkbox', disabled: true }));
    const oninput = () => {
      for (const box of boxes) box.disabled = name.value === '';
      const whole = name.value.endsWith(`@${domain}`) ? name.value : `${name.value}@${domain}`;
      this.#choose(name.value === '' ? undefined : { name: whole, roles: roles.filter((role, i) => boxes[i].checked) });
    };
    return el('div', { class: 'caller', oninput },
      el('label', { class: 'row' }, 'For the user', name, `@${domain}`),
      ...roles.map((role, i) => el('label', { class: 'check' }, boxes[i], role)),
      el('p', { class: 'note' }, `Without a user, the silo calls as ${named.name}.`));
  }

  #showMethods(type, key, methods) {
    const forms = methods.filter(({ onlyFor }) => !onlyFor).map(({ method, examples }) => {
      if (!this.#forms.has(method.name)) this.#forms.set(method.name, this.#formOf(grainPath([type.name, method.name], { key }), method, examples));
      return this.#forms.get(method.name);
    });
    const refused = Map.groupBy(methods.filter(({ onlyFor }) => onlyFor), ({ onlyFor }) => onlyFor);
    return el('div', {}, ...forms,
      ...[...refused].map(([onlyFor, group]) => el('p', { class: 'note' }, `${list(group.map(({ method }) => method.name))}: only for ${onlyFor}.`)),
      methods.length === 0 ? el('p', { class: 'note' }, 'No method can be called over HTTP.') : null);
  }

  /** A change outdates the earlier answers. */
  #clearAnswers() {
    for (const form of this.#forms.values()) if (!form.querySelector('[aria-busy]')) replace(form.querySelector('output'));
  }

  #formOf(path, method, examples) {
    const inputs = method.parameters.map((parameter, i) => inputOf(parameter, examples[i]));
    const button = el('button', { type: 'submit', class: method.isReadOnly ? null : 'primary', title: method.isReadOnly ? 'read-only' : null }, method.name);
    const answer = el('output');
    // The last write. Sending it again with its id only returns its outcome, so a second click cannot pay twice.
    let write = null;
    const renew = () => {
      write = null;
      replace(answer);
      button.focus();
    };
    // The arguments are sent as they were typed, because JSON.parse would round large numbers.
    const readArguments = () => method.parameters.flatMap((parameter, i) =>
      (parameter.isOptional && inputs[i].value === '' ? [] : [`"${parameter.name}":${toJson(inputs[i].value, parameter.type, examples[i])}`]));
    // Once the fields differ from the call that was sent, its answer names that call.
    let sent = '';
    const subject = el('p', { class: 'note' });
    const oninput = () => {
      subject.remove();
      if (!answer.hasChildNodes() || readArguments().join(', ') === sent) return;
      replace(subject, showText(`For ${method.name}(${sent}).`), ' What the form now shows was not sent.');
      answer.append(subject);
    };
    const onsubmit = async (event) => {
      event.preventDefault(); // the Content Security Policy forbids submitting forms
      if (button.ariaBusy) return;
      const { user } = this;
      const args = readArguments();
      sent = args.join(', ');
      const intention = JSON.stringify([args, user]);
      const isRepeated = write?.intention === intention;
      if (!method.isReadOnly && !isRepeated) write = { intention, id: newCallId() };
      button.ariaBusy = 'true';
      replace(answer, 'waiting for f + 1 replicas');
      try {
        const done = await change('POST', path, `{${args.join(',')}}`, user, write?.id);
        if (!method.isReadOnly) this.#clearAnswers();
        replace(answer, method.result === '' ? 'done' : showValue(done.answer ?? null), ' · ',
          method.isReadOnly ? el('span', { class: 'faint' }, `at ${time(Date.now())}`) : linkToTrace(done.sequence, 'see its messages'));
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (!isRepeated && !error.mayHaveExecuted) write = null; // nothing has changed, so another click is another try
        replace(answer, el('span', { class: 'failure' }, showText(error.message)));
      } finally {
        button.ariaBusy = null;
      }

      if (user !== this.user) answer.prepend(showText(`As ${user?.name ?? 'the silo'}: `));
      if (write !== null) {
        answer.append(el('p', { class: 'note' }, isRepeated ? 'That was the same call, which runs only once. ' : 'It runs only once, however often you click. ',
          el('button', { type: 'button', class: 'link', onclick: renew }, 'New call')));
      }

      oninput();
      this.#onCalled();
    };
    return el('form', { 'aria-label': method.name, autocomplete: 'off', onsubmit, oninput },
      ...method.parameters.map(({ name, type, isOptional }, i) => el('label', {}, el('span', {}, name, el('small', {}, ` ${type}${isOptional ? ', optional' : ''}`)), inputs[i])),
      button, answer);
  }
}

/** crypto.randomUUID is missing if the page comes from another machine without TLS. */
function newCallId() {
  return `dashboard-${crypto.getRandomValues(new Uint32Array(4)).join('-')}`;
}

/** consents is missing for a named key, and for a member's key, which consents only through its file. */
function explainGrant(client, named, consents) {
  const needsFile = !named && !consents;
  const [domain, consent] = Object.entries(consents ?? {})[0] ?? [named?.domain ?? 'DOMAIN', client];
  const naming = `set ${needsFile ? `$(pbft keys consent MEMBER-FOLDER silo@${domain})` : consent} silo@${domain}`;
  const commands = [...(named ? [] : [naming]), `users ${client} ${domain} ROLE…`];
  return el('details', {},
    el('summary', {}, `The silo calls ${named ? `as ${named.name}` : 'with a key that has no name'}. To call for a user…`),
    el('p', { class: 'note' }, 'A role authority must give that key a grant. Then reload this page.',
      named ? ' In a federation, add --config CLIENT-FOLDER.' : null,
      needsFile ? ' MEMBER-FOLDER is this silo’s folder, or the application’s key file if it has one. An authority without a domain takes the id in place of the consent.' : null),
    ...commands.map((command) => el('p', { class: 'mono' }, `pbft ${needsFile ? '--config CLIENT-FOLDER ' : ''}--key authority.pem grains roles ${command}`)));
}

/** A required record or list begins as its example, which the user edits. */
function inputOf({ type, isOptional }, example) {
  const attributes = { spellcheck: 'false', required: !isOptional && type !== 'String' };
  if (typeof example !== 'object') return el('input', { ...attributes, placeholder: String(example) });
  const text = JSON.stringify(example, null, 2);
  return el('textarea', { ...attributes, placeholder: text, rows: Math.min(12, text.split('\n').length) }, isOptional ? '' : text);
}

/** Text that is no JSON is sent as a string, for which the replicas say what they expect. */
function toJson(text, type, example) {
  if (typeof example === 'string' && (type === 'String' || text !== 'null')) return JSON.stringify(text);
  try {
    JSON.parse(text);
    return text;
  } catch {
    return JSON.stringify(text);
  }
}
