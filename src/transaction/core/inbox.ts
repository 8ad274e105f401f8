/** `do`: first delivery. `skip`: a duplicate. `reused`: a different message was handled under the same id. */
export type MessageVerdict = 'do' | 'skip' | 'reused'

const HANDLED = 'handled'

/** The barrier rows that a handler inserts under the message id. `digest` identifies the content of the message. */
export function messageOpsOf(digest: string): readonly string[] {
  return [HANDLED, digest]
}

/** Decides from the rows that were newly inserted whether the handler runs. */
export function messageVerdict(added: readonly string[]): MessageVerdict {
  if (added.length === 0) return 'skip'
  return added.includes(HANDLED) ? 'do' : 'reused'
}
