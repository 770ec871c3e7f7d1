// The names and explanations of the messages, phases and marks in a sequence diagram. A mark flags a fault.

/** The kinds of messages, in the order of their columns. */
export const messageKinds = {
  request: 'The client sends its request to the primary. After a time-out it sends it to all replicas.',
  forward: 'A backup passes a request on to the primary, and starts a timer for it.',
  draft: 'The primary asks all replicas to try the grain calls. A trial runs on a copy of the state, and changes nothing.',
  endorsement: 'Each replica signs the results and writes of its trial. The primary proposes the outcome that f + 1 have signed. A call without such an outcome fails.',
  suspect: 'A replica whose request waited too long suspects the primary. After f + 1 suspicions it says so again, for good. A quorum of those ends the view.',
  'view-change': 'A replica that left the view sends a signed list of what it has prepared.',
  'pre-prepare': 'The primary gives the request a sequence number, and tells all backups.',
  'new-view': 'The next primary sends a quorum of these lists, and the order that follows from them. Each backup checks it before it follows.',
  prepare: 'Each backup says which proposal it got. With a quorum for the same one it is prepared. No other proposal can then get this sequence number in this view.',
  commit: 'Each replica says that it is prepared. With a quorum the order is final, even if the view changes.',
  reply: 'Each replica executes the request and answers. The client accepts an answer when f + 1 replicas give the same one.',
  checkpoint: 'Each replica sends the digest of its state. When a quorum sends the same one, the checkpoint is stable and older messages are deleted.',
};

export const phaseNames = ['request', 'endorse', 'suspect', 'view-change', 'pre-prepare', 'new-view', 'prepare', 'commit', 'execute', 'reply', 'checkpoint'];

/** The phase of a kind of message, or of a bar in the waterfall. Most have their phase's name. */
export function phaseOf(name) {
  return { forward: 'request', draft: 'endorse', endorsement: 'endorse', change: 'view-change', stabilise: 'checkpoint' }[name] ?? name;
}

/** The symbol of each fault. */
export const marks = { missing: '✕', lying: '!', differing: '≠' };

/** What the `mark` of a message says. The silo sets all but `expected`, which sequence-layout.js adds. */
export const remarks = {
  missing: 'missing',
  lying: 'contradicts other messages',
  differing: 'differs from what was ordered',
  resent: 'sent again',
  unseen: 'its other end is at another silo',
  expected: 'expected, but not seen by this silo',
};

/** A message kind in capitals, as the PBFT paper writes it, such as PREPARE. */
export function shout(kind) {
  return kind.toUpperCase();
}

/** The name of a lane, which is one participant's line in the diagram: "the client", or for example "replica 2". */
export function nameOf(lane) {
  return lane < 0 ? 'the client' : `replica ${lane}`;
}
