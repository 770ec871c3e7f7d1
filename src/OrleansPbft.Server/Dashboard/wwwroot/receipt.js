// The dialog that offers a receipt for download. The page does not verify receipts.

import { ApiError, readText } from './api.js';
import { byId, el, save, setAttribute, setText } from './dom.js';

export const callReceiptNote = 'It shows the call and its result to whoever gets it.';

export function receiptButton(number, problem, fetchReceipt) {
  return el('button', { type: 'button', class: 'link', 'aria-label': `Receipt of entry ${number}`, onclick: offerOnClick(problem, fetchReceipt) }, 'Receipt');
}

/**
 * Makes a button's listener. fetchReceipt() returns { text, name, title, note }, or null after it has filled the element
 * "problem". If it fails, that element says why.
 */
export function offerOnClick(problem, fetchReceipt) {
  return async ({ currentTarget: button }) => {
    setText(problem, '');
    setAttribute(button, 'aria-busy', true); // a quorum must sign the receipt, so the request may last until the silo's time-out
    try {
      const receipt = await fetchReceipt();
      if (receipt) offer(receipt, await readText('/v1/cluster'));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      setText(problem, error.message);
    } finally {
      setAttribute(button, 'aria-busy', null);
    }

    if (problem.hasChildNodes()) problem.scrollIntoView({ block: 'nearest' });
  };
}

function offer({ text, name, title, note }, cluster) {
  const file = `${name.replace(/[^\w.-]/g, '_')}.tlog-proof`;
  setText(byId('receipt-title'), title);
  setText(byId('receipt-text'), text);
  setText(byId('receipt-note'), note);
  setText(byId('receipt-command'), `pbft ledger verify ${file} --cluster cluster.json`);
  byId('receipt-download').onclick = () => save(file, text, 'application/octet-stream'); // with a text type, browsers would append .txt
  byId('receipt-cluster').onclick = () => save('cluster.json', cluster, 'application/json');
  byId('receipt-close').onclick = () => byId('receipt-dialog').close();
  byId('receipt-dialog').showModal();
}
