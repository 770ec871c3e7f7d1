// The names of the replicas in the diagram. Each name is a button with a menu that injects a fault into the replica, or
// clears the fault.

import { complain, say } from './answer.js';
import { ApiError, change, read } from './api.js';
import { ask } from './dialog.js';
import { byId, el, replace, setAttribute, setText } from './dom.js';
import { nameOfLane } from './sequence-layout.js';

/** What a replica does with each fault. A fault that is missing here is listed without a description. */
const descriptions = {
  silent: 'sends nothing',
  stuck: 'repeats old answers for ever',
  wrong: 'votes correctly, but gives wrong results',
  lie: 'tells different peers different lies',
  equivocate: 'as the primary, proposes different orders',
  slow: 'sends everything late',
  'censor:<client>': 'ignores one client',
  forge: 'also votes in the names of others',
  replay: 'also sends old messages again',
  corrupt: 'damages some of its messages',
  'drop:<rate>': 'loses some of its messages',
  crash: 'neither receives nor sends anything',
};

export class ReplicaNames {
  #buttons = [];
  #faults = new Map();
  #members = new Map();
  #primary = null; // that of now, which the shown trace may not have had
  #isTight = false;
  #opened = null; // the replica whose menu was opened last

  /** Puts a button over the name of each replica in a diagram. The buttons stay when the diagram is drawn again, and so does the focus. */
  place(layout) {
    const lanes = layout.lanes.filter((lane) => lane.id >= 0);
    if (this.#buttons.length !== lanes.length) {
      this.#buttons = lanes.map(({ id }) => el('button', { type: 'button', popovertarget: 'replica-menu', popovertargetaction: 'show', onclick: () => this.#open(id) },
        el('span'), el('span')));
      replace(byId('replica-names'), ...this.#buttons);
    }

    for (const lane of lanes) this.#buttons[lane.id].style.top = `${lane.y * layout.scale}px`;
    this.#isTight = layout.isTight;
    setAttribute(byId('replica-names'), 'data-tight', layout.isTight ? '' : null);
    setAttribute(byId('replica-names'), 'data-narrow', layout.isNarrow ? '' : null);
    this.#showRemarks();
  }

  /** Takes a new cluster status, and shows the primary, and which replicas have injected faults. */
  update(status) {
    this.#primary = status.primary;
    this.#faults = new Map(status.replicas.map((replica) => [replica.id, replica.fault]));
    this.#showRemarks();
  }

  /** Takes the cluster's members, and shows their names. */
  name(members) {
    this.#members = new Map(members.map((member) => [member.replica, member.name]));
    this.#showRemarks();
  }

  /** Beside a replica's number there is room for its fault, or else for its member. */
  #showRemarks() {
    this.#buttons.forEach((button, id) => {
      const [fault, member] = [this.#faults.get(id), this.#members.get(id)];
      setText(button.firstChild, nameOfLane(id, id === this.#primary, this.#isTight));
      setAttribute(button, 'data-primary', id === this.#primary ? '' : null);
      setText(button.lastChild, fault ?? member ?? '');
      setAttribute(button.lastChild, 'class', fault ? 'fault' : 'member');
      setAttribute(button, 'title', member ?? null);
      setAttribute(button, 'aria-label', [`${button.hasAttribute('data-primary') ? 'primary' : 'replica'} ${id}`, member, fault].filter(Boolean).join(', '));
    });
  }

  /**
   * Fills the menu with the faults that this silo can inject. The menu is a popover, which the browser itself opens and
   * closes.
   */
  async #open(id) {
    this.#opened = id;
    const list = byId('replica-menu-list');
    setText(byId('replica-menu-title'), `Replica ${id}`);
    replace(list);
    this.#placeMenu();
    const choices = await this.#choicesFor(id);
    if (this.#opened !== id) return;
    replace(list, ...choices);
    this.#placeMenu();
    list.querySelector('button')?.focus();
  }

  /** Puts the menu beside the replica's name, but higher if it would not fit into the window. */
  #placeMenu() {
    const menu = byId('replica-menu');
    const name = this.#buttons[this.#opened].getBoundingClientRect();
    menu.style.left = `${scrollX + name.right + 4}px`;
    menu.style.top = `${scrollY + Math.max(4, Math.min(name.top, innerHeight - menu.offsetHeight - 4))}px`;
  }

  async #choicesFor(id) {
    try {
      const { modes, replicas } = await read('/v1/faults');
      const own = replicas.find((one) => one.replica === id);
      if (!own) return [el('p', { class: 'note' }, 'This replica is at another silo. Only that silo can make it faulty.')];
      const choice = (word, description, act) => el('button', { type: 'button', onclick: act }, el('b', {}, word), ' ', el('span', { class: 'faint' }, description));
      return [
        own.mode ? choice('heal', 'works correctly again', () => this.#set(id, null)) : null,
        ...modes.map((mode) => choice(mode, descriptions[mode] ?? '', () => this.#choose(id, mode))),
      ];
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return [el('p', { class: 'note' }, error.message)]; // if fault injection is disabled, the message says how to enable it
    }
  }

  /** Makes a replica faulty. Some faults need a client or a rate, for which this asks the user. */
  async #choose(id, mode) {
    const parameter = /^([a-z]+:)<(.+)>$/.exec(mode);
    if (!parameter) {
      await this.#set(id, mode);
      return;
    }

    byId('replica-menu').hidePopover();
    setText(byId('fault-title'), `Replica ${id}: ${mode}`);
    setText(byId('fault-hint'), parameter[2] === 'rate' ? 'The share of its messages that is lost, 0 to 1' : 'The client whose requests it drops: the id in 32 hexadecimal digits');
    const value = await ask(byId('fault-dialog'));
    if (value !== null) await this.#set(id, parameter[1] + value);
  }

  async #set(id, mode) {
    byId('replica-menu').hidePopover(); // the focus returns to the replica's name
    const path = `/v1/replicas/${id}/fault`;
    try {
      const { warning } = mode === null ? await change('DELETE', path) : await change('POST', path, { mode });
      const what = mode === null ? `Replica ${id} is healed` : `Replica ${id} is faulty: ${mode}`;
      if (warning) complain(what, warning);
      else say(what, 'The next request shows the effect.');
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      complain(error.message);
    }
  }
}
