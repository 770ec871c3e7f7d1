// The names and explanations of the messages, phases and marks in a sequence diagram. A mark flags an unusual message.

/** The kinds of messages, in the order in which a request causes them. */
export const messageKinds = {
  request: 'The client sends its request to the primary. After a time-out it sends it to all replicas.',
  forward: 'A backup passes a request on to the primary, and starts a timer for it.',
  draft: 'The primary asks all replicas to try the grain calls. A trial runs on a copy of the state, and changes nothing.',
  endorsement: 'Each replica signs the results and writes of its trial. The primary proposes the outcome that f + 1 have signed. A call without such an outcome fails.',
  'pre-prepare': 'The primary gives the request a sequence number, and tells all backups.',
  prepare: 'Each backup says which proposal it got. With a quorum for the same one it is prepared. No other proposal can then get this sequence number in this view.',
  commit: 'Each replica says that it is prepared. With a quorum the order is final, even if the view changes.',
  reply: 'Each replica executes the request and answers. The client accepts an answer when f + 1 replicas give the same one.',
  checkpoint: 'Each replica sends the digest of its state. When a quorum sends the same one, the checkpoint is stable and older messages are deleted.',
  suspect: 'A replica whose request waited too long suspects the primary. After f + 1 suspicions it says so again, for good. A quorum of those ends the view.',
  'view-change': 'A replica that left the view sends a signed list of what it has prepared.',
  'new-view': 'The next primary sends a quorum of these lists, and the order that follows from them. Each backup checks it before it follows.',
};

export const phaseNames = ['endorse', 'pre-prepare', 'prepare', 'commit', 'execute', 'reply'];

/** The symbol on the arrow of a marked message, for people who cannot tell colours or dashes apart. */
export const marks = {
  missing: { sign: '✕', legend: 'never arrived' },
  lying: { sign: '!', legend: 'contradicts other messages' },
  differing: { sign: '≠', legend: 'differs from what was ordered' },
  resent: { sign: '↻', legend: 'sent again' },
  unseen: { sign: '?', legend: 'one end is at another silo' },
};

/** A message kind in capitals, as the PBFT paper writes it, such as PREPARE. */
export function shout(kind) {
  return kind.toUpperCase();
}

/** The name of a lane, which is one participant's line in the diagram: "the client", or for example "replica 2". */
export function nameOf(lane) {
  return lane < 0 ? 'the client' : `replica ${lane}`;
}
