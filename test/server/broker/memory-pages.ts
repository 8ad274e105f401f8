import type { PageLocation, PageOwner, PageStore } from '../../../src/server/broker/core/index.ts'

/** An in-memory page store whose reads and writes complete when the test calls for it. */
export class MemoryPages implements PageStore {
  readonly files: Map<number, Uint8Array> = new Map()
  readonly #waiting: (() => void)[] = []
  #next = 1

  get isIdle(): boolean {
    return this.#waiting.length === 0
  }

  write(_owner: PageOwner, bytes: Uint8Array, done: (location: PageLocation) => void): void {
    this.#waiting.push(() => {
      const file = this.#next++
      this.files.set(file, bytes.slice())
      done({ file, at: 0, bytes: bytes.length, crc: 0 })
    })
  }

  /** The copy of a backlog shares the pages of the first one. */
  adopt(location: PageLocation): void {
    const file = this.files.get(location.file)
    if (file === undefined) throw new Error(`file ${location.file} is gone`)
  }

  read(location: PageLocation, done: (bytes: Uint8Array) => void): void {
    const bytes = this.files.get(location.file)!.slice()
    this.#waiting.push(() => done(bytes))
  }

  free(location: PageLocation): void {
    if (!this.files.delete(location.file)) throw new Error(`file ${location.file} is freed twice`)
  }

  /** Completes the operations in flight, and those that they start. */
  run(): void {
    for (let next = this.#waiting.shift(); next; next = this.#waiting.shift()) next()
  }
}
