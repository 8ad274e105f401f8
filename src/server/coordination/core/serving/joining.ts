import type { Random } from '../../../../platform/base/index.ts'
import type { SessionOwner } from './session-owner.ts'

interface Joiner {
  readonly connection: SessionOwner
  readonly sessionId: bigint
}

/** Number of tickets per server. */
const TICKETS_MAX = 2 ** 32

/** The connections whose connect or resume is in the log, by the ticket that routes the outcome back. */
export class Joining {
  /** A random number that identifies this run of the server. It forms the high bits of its tickets. */
  readonly server: number
  readonly #joiners = new Map<number, Joiner>()
  #count = 0

  constructor(random: Random) {
    this.server = random.uint32() % 2 ** 21
  }

  /** The number of the server that issued the ticket. */
  static serverOf(ticket: number): number {
    return Math.floor(ticket / TICKETS_MAX)
  }

  get size(): number {
    return this.#joiners.size
  }

  add(connection: SessionOwner, sessionId: bigint): number {
    const ticket = this.server * TICKETS_MAX + ++this.#count
    this.#joiners.set(ticket, { connection, sessionId })
    return ticket
  }

  has(ticket: number): boolean {
    return this.#joiners.has(ticket)
  }

  /** Also checks the session id, in case two servers have picked the same number. */
  take(ticket: number, sessionId: bigint): SessionOwner | undefined {
    const joiner = this.#joiners.get(ticket)
    if (joiner?.sessionId !== sessionId) return undefined
    this.#joiners.delete(ticket)
    return joiner.connection
  }

  dismissAll(): void {
    const joiners = [...this.#joiners.values()]
    this.#joiners.clear()
    for (const { connection } of joiners) connection.dismiss()
  }
}
