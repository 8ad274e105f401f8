import { fork } from 'node:child_process'
import { once } from 'node:events'

/** A child process that answers each request with one message. */
export class Child {
  #process

  /** `options` are those of `fork`. */
  constructor(program, args, options) {
    this.#process = fork(program, args, options)
  }

  ask(question) {
    this.#process.send(question)
    return this.answer()
  }

  /** The next message of the child, which sends its first one without a request. */
  async answer() {
    const listening = new AbortController()
    const { signal } = listening
    try {
      return await Promise.race([
        once(this.#process, 'message', { signal }).then(([answer]) => answer),
        once(this.#process, 'exit', { signal }).then(([code]) => {
          throw new Error(`${this.#process.spawnargs.slice(1).join(' ')} ended with code ${code}`)
        }),
      ])
    } finally {
      listening.abort()
    }
  }

  /** It ends by itself, so that a profiler can write what it saw; resolves once it is gone. */
  async stop() {
    const gone = this.#process.exitCode === null ? once(this.#process, 'exit') : undefined
    if (this.#process.connected) this.#process.disconnect()
    await gone
  }
}
