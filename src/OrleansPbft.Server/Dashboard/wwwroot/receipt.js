// The dialog that offers a receipt for download. The page does not verify receipts.

import { ApiError } from './api.js';
import { byId, el, save, setAttribute, setText } from './dom.js';

export const callReceiptNote = 'It shows the call and its result to whoever gets it.';

/** fetchReceipt() returns { text, name, title, note }. If it fails, the element "problem" says why. */
export function receiptButton(number, problem, fetchReceipt) {
  const onclick = async ({ currentTarget: button }) => {
    setText(problem, '');
    setAttribute(button, 'aria-busy', true); // a quorum must sign the receipt, so the request may last until the silo's time-out
    try {
      offer(await fetchReceipt());
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      setText(problem, error.message);
      problem.scrollIntoView({ block: 'nearest' });
    } finally {
      setAttribute(button, 'aria-busy', null);
    }
  };
  return el('button', { type: 'button', class: 'link', 'aria-label': `Receipt of entry ${number}`, onclick }, 'Receipt');
}

function offer({ text, name, title, note }) {
  const file = `${name.replace(/[^\w.-]/g, '_')}.tlog-proof`;
  setText(byId('receipt-title'), title);
  setText(byId('receipt-text'), text);
  setText(byId('receipt-note'), note);
  setText(byId('receipt-command'), `pbft ledger verify ${file} --cluster cluster.json`);
  byId('receipt-download').onclick = () => save(file, text, 'application/octet-stream'); // with a text type, browsers would append .txt
  byId('receipt-close').onclick = () => byId('receipt-dialog').close();
  byId('receipt-dialog').showModal();
}
