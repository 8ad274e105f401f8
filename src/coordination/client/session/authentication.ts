import { coordinationError, ERROR_CODE } from '../../core/index.ts'
import type { Credential } from '../credentials.ts'
import type { ServerLink } from './server-link.ts'

/** A credential, and who waits to hear what a server says of it for the first time. */
interface AuthEntry {
  readonly credential: Credential
  answered: ((error?: Error) => void) | undefined
}

/**
 * Who the client is. Servers know it by connection, so everything is proved again over each new one, in front of
 * whatever needs it.
 */
export class Authentication {
  readonly #entries: Set<AuthEntry>
  /** Without an answer yet, in the order of the answers. */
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

  /** From now on on every connection, first on this one. Returns what takes it back. */
  add(credential: Credential, link: ServerLink | undefined, answered: (error?: Error) => void): () => void {
    const entry = { credential, answered }
    this.#entries.add(entry)
    if (link) this.#send(entry, link)
    return () => this.#entries.delete(entry)
  }

  /**
   * What the server says of the oldest one. Returns why it is refused, and whether it is asked for again all the same:
   * what was added later and never accepted is forgotten.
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

  /** Whoever adds the same once an hour is not to prove it a thousand times. */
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
    `the server refuses the credentials of the scheme ${scheme}`,
  )
}
