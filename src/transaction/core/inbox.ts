/** `do`: for the first time. `skip`: a copy. `reused`: another message was handled under its id. */
export type MessageVerdict = 'do' | 'skip' | 'reused'

const HANDLED = 'handled'

/** The marks that a message leaves under its id, in the transaction of its work; `digest` tells it from others. */
export function messageOpsOf(digest: string): readonly string[] {
  return [HANDLED, digest]
}

/** What to do, by those of its marks that were not there before. */
export function messageVerdict(added: readonly string[]): MessageVerdict {
  if (added.length === 0) return 'skip'
  return added.includes(HANDLED) ? 'do' : 'reused'
}
