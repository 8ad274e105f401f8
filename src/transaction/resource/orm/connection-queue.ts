/**
 * Orders the work on a connection that belongs to an ORM. fenbu cannot destroy such a connection, and one operation
 * may be several statements, such as a nested write of Prisma. A ROLLBACK between two of them would let the rest commit
 * by themselves. So operations run one at a time, and the queue is closed and drained before the connection is reset.
 */
export class ConnectionQueue {
  #last: Promise<unknown> = Promise.resolve()
  #refusal: Error | undefined
  /** Rejects the callers whose operations have not ended. */
  readonly #waiting = new Set<(error: Error) => void>()

  /** Runs `operation` when the earlier ones have ended, unless the queue is closed by then. */
  run<Result>(operation: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.checkOpen()
      this.#waiting.add(reject)
      this.#last = this.#last
        .then(() => {
          this.checkOpen()
          return operation()
        })
        .then(resolve, reject)
        .then(() => this.#waiting.delete(reject))
    })
  }

  checkOpen(): void {
    if (this.#refusal) throw this.#refusal
  }

  /** Rejects every pending and later operation at once. Resolves when the one in flight has ended. */
  async close(refusal: Error): Promise<void> {
    this.#refusal ??= refusal
    for (const reject of this.#waiting) reject(this.#refusal)
    await this.#last
  }
}
