// Finds an entry in one grain's history. read(query) fetches a page of it, newest first, and isWanted() ends a search.

const pageSize = 100;

/** Returns the number of the newest entry that has a call id and is not after a time; null for none. Either may be empty. */
export async function findEntry(read, { callId, until }, isWanted) {
  const newest = until ? await findByTime(read, Date.parse(until) + 1000) : undefined; // the field has whole seconds
  if (newest === null || callId === '') return newest;
  for (let after = newest && newest + 1; isWanted();) {
    const { entries, next } = await read({ after, limit: pageSize });
    const found = entries.find((entry) => entry.callId === callId);
    if (found || !next) return found?.number ?? null;
    after = next;
  }

  return null;
}

/** The times of the entries rise with their numbers, so this halves the range. */
async function findByTime(read, before) {
  const { last, erasedThrough, expiredThrough } = await read({ limit: 1 });
  let found = null;
  for (let [low, high] = [Math.max(erasedThrough, expiredThrough) + 1, last]; low <= high;) {
    const middle = Math.floor((low + high) / 2);
    const { entries: [entry] } = await read({ after: middle + 1, limit: 1 });
    if (entry && Date.parse(entry.time) >= before) high = middle - 1;
    else [low, found] = [middle + 1, entry ? middle : found];
  }

  return found;
}
