import assert from 'node:assert/strict'

export const ignore = () => {}
export const decline = () => Promise.reject(new Error('declined'))
export const declined = (work) => assert.rejects(work, /declined/)

/** The ids of members of one type, for `covers`. */
export const members = (type, names) => names.split(' ').map((name) => `${type}.${name}`)

/** Lets an operation wait until a handler has seen its name. */
export class Arrivals {
  #waiting = new Map()

  arrive = (name) => void this.#waiting.get(name)?.()

  async after(name, send) {
    const arrived = new Promise((resolve) => this.#waiting.set(name, resolve))
    try {
      await send()
      await arrived
    } finally {
      this.#waiting.delete(name)
    }
  }
}
