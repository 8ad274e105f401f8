import { coordinationError, ERROR_CODE } from '../../protocols/zookeeper/index.ts'
import type { Credential } from '../credentials.ts'
import type { ServerLink } from './server-link.ts'

/** A credential, with the callback that waits for the server's first response to it. */
interface AuthEntry {
  readonly credential: Credential
  answered: ((error?: Error) => void) | undefined
}

/**
 * The client's credentials. Servers authenticate connections, not sessions, so all credentials are sent again on each
 * new connection, before any request.
 */
export class Authentication {
  readonly #entries: Set<AuthEntry>
  /** Entries that await a response, in the order in which they were sent. */
  #unanswered: AuthEntry[] = []

  constructor(credentials: readonly Credential[]) {
    this.#entries = new Set(credentials.map((credential) => ({ credential, answered: undefined })))
  }

  get isAwaited(): boolean {
    return this.#unanswered.length > 0
  }

  begin(link: ServerLink): void {
    this.#unanswered = []
    for (const entry of this.#entries) this.#send(entry, link)
  }

  /** Adds a credential for this and all later connections. Returns a function that removes it. */
  add(credential: Credential, link: ServerLink | undefined, answered: (error?: Error) => void): () => void {
    const entry = { credential, answered }
    this.#entries.add(entry)
    if (link) this.#send(entry, link)
    return () => this.#entries.delete(entry)
  }

  /**
   * Handles the response to the oldest unanswered credential. Returns the refusal, if any, and whether the credential
   * will be sent again. One that was added later and never accepted is dropped.
   */
  answered(error: number): { readonly refusal: Error | undefined; readonly isWanted: boolean } {
    const entry = this.#unanswered.shift()
    if (entry === undefined)
      throw coordinationError(
        'COORDINATION_PROTOCOL_VIOLATION',
        'the server answered credentials that were not sent',
      )
    const { answered, credential } = entry
    entry.answered = undefined
    const refusal = error === ERROR_CODE.OK ? undefined : refused(credential)
    if (refusal === undefined) this.#removeDuplicates(entry)
    else if (answered) this.#entries.delete(entry)
    answered?.(refusal)
    return { refusal, isWanted: this.#entries.has(entry) }
  }

  /** Keeps an application that adds the same credential periodically from sending thousands of copies on reconnect. */
  #removeDuplicates(entry: AuthEntry): void {
    const { scheme, secret } = entry.credential
    for (const other of this.#entries) {
      const isSame = other.credential.scheme === scheme && other.credential.secret === secret
      if (isSame && other !== entry && other.answered === undefined) this.#entries.delete(other)
    }
  }

  #send(entry: AuthEntry, link: ServerLink): void {
    this.#unanswered.push(entry)
    link.authenticate(entry.credential)
  }
}

function refused({ scheme }: Credential): Error {
  return coordinationError(
    'COORDINATION_AUTH_FAILED',
    `the server rejected the credentials of the scheme ${scheme}${scheme === 'digest' ? '; check the user and the password' : ''}`,
  )
}
