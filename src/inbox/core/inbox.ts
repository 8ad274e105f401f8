/** `do`: first delivery. `skip`: a duplicate. `reused`: a different message was handled under the same id. */
export type MessageVerdict = 'do' | 'skip' | 'reused'

const HANDLED = 'handled'
/** Prefix of the row with the digest of a message as it was sent. */
const SENT = 'sent '

/**
 * The barrier rows that a handler inserts under the message id. `digest` identifies the message that the handler gets, and
 * `sentDigest` the same before the consumer's schema has changed it.
 */
export function messageOpsOf(digest: string, sentDigest: string = digest): readonly string[] {
  const ops = [HANDLED, digest]
  return sentDigest === digest ? ops : [...ops, SENT + sentDigest]
}

/** Decides from the rows that were newly inserted whether the handler runs. `wasSentAs` can refute `reused`. */
export function messageVerdict(added: readonly string[]): MessageVerdict {
  if (added.every(isSentOp)) return 'skip'
  return added.includes(HANDLED) ? 'do' : 'reused'
}

/** Whether the rows of earlier deliveries record a message that was sent with this digest. */
export function wasSentAs(recorded: readonly string[], sentDigest: string): boolean {
  return recorded.includes(recorded.some(isSentOp) ? SENT + sentDigest : sentDigest)
}

function isSentOp(op: string): boolean {
  return op.startsWith(SENT)
}
