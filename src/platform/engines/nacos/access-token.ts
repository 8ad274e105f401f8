import type { Address } from '../../host/index.ts'

/**
 * The access token that the requests of one client share. The client logs in only when a server refuses a request. That covers
 * an expired token and a changed key alike, and a server whose authentication is off, which need not know the account.
 */
export class AccessToken {
  /** Undefined before the first login. */
  current: string | undefined
  readonly #logIn: (server: Address) => Promise<string>
  #loggingIn: Promise<void> | undefined

  constructor(logIn: (server: Address) => Promise<string>) {
    this.#logIn = logIn
  }

  /** Logs in at `server`, unless another request has replaced the refused token already. All members accept the result. */
  async replace(refused: string | undefined, server: Address): Promise<void> {
    if (refused !== this.current) return
    this.#loggingIn ??= this.#renew(server)
    await this.#loggingIn
  }

  async #renew(server: Address): Promise<void> {
    try {
      this.current = await this.#logIn(server)
    } finally {
      this.#loggingIn = undefined
    }
  }
}
