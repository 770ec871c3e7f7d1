// A part of the page that shows a document of the silo, or the first pages of a list, and keeps that up to date.

import { ApiError } from './api.js';
import { el, replace, setText, show } from './dom.js';

export class Pages {
  #content = el('div', { class: 'content' });
  #problem = el('p', { class: 'warning', role: 'status' });
  #more;
  #source = null;
  #count = 1; // how many pages the user wants to see
  #shown = null; // those pages, as JSON
  #hasFailed = false;
  #asking = 0; // numbers the refreshes, so that only the latest is shown

  /** Appends itself to an element. moreText labels the button for the next page. */
  constructor(parent, moreText = 'More') {
    this.#more = el('button', { type: 'button', class: 'more', hidden: true }, moreText);
    this.#more.addEventListener('click', () => {
      this.#count++;
      this.refresh();
    });
    parent.append(this.#problem, this.#content, this.#more);
  }

  /** read(after) fetches a page, whose member "next" leads to the following page. draw(pages) returns a node. A note may show until then. */
  open(read, draw, ...note) {
    this.close(...note);
    this.#source = { read, draw };
    return this.refresh();
  }

  /** Shows only a note, if there is any. */
  close(...note) {
    this.#asking++;
    this.#source = this.#shown = null;
    this.#count = 1;
    this.#hasFailed = false;
    replace(this.#content, note.length > 0 ? el('p', { class: 'note' }, ...note) : null);
    setText(this.#problem, '');
    show(this.#more, false);
  }

  /** Reads again if the last read has failed, for a part that is not polled. */
  retry() {
    if (this.#hasFailed) this.refresh();
  }

  async refresh() {
    if (this.#source === null) return;
    this.#hasFailed = false;
    const { read, draw } = this.#source;
    const asked = ++this.#asking;
    try {
      const pages = [await read()];
      while (pages.length < this.#count && hasNext(pages)) pages.push(await read(pages.at(-1).next));
      if (asked !== this.#asking) return;
      setText(this.#problem, '');
      const json = JSON.stringify(pages);
      if (json === this.#shown) return; // drawing again would lose the focus and selected text
      this.#shown = json;
      const opened = Array.from(this.#content.querySelectorAll('details[data-id][open]'), ({ dataset }) => dataset.id);
      replace(this.#content, draw(pages));
      for (const details of this.#content.querySelectorAll('details[data-id]')) details.open = opened.includes(details.dataset.id);
      show(this.#more, hasNext(pages));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (asked !== this.#asking) return;
      this.#hasFailed = true;
      if (this.#shown === null) replace(this.#content); // the note of open()
      if (error.status !== 0 || this.#shown === null) setText(this.#problem, error.message); // otherwise the banner reports silence
    }
  }
}

function hasNext(pages) {
  return (pages.at(-1).next ?? null) !== null;
}
