import { constants } from 'node:fs'
import { type FileHandle, open, readFile } from 'node:fs/promises'
import type { Order, Progress } from '../domain/services.ts'

/**
 * An append-only file of accepted orders, one JSON line each. The client keeps one outside the databases, so that the
 * audit can compare the two; an order counts as accepted once its line is on disk. The gateway keeps another for
 * asynchronous orders.
 */
export class AcceptedList {
  readonly #file: FileHandle
  #written: Promise<void> = Promise.resolve()
  #waiting: { readonly lines: string[]; readonly synced: Promise<void> } | undefined

  private constructor(file: FileHandle) {
    this.#file = file
  }

  static async open(path: string): Promise<AcceptedList> {
    const file = await open(path, constants.O_WRONLY | constants.O_CREAT | constants.O_APPEND)
    // The last line may have been cut short.
    if ((await file.stat()).size > 0) await file.appendFile('\n')
    return new AcceptedList(file)
  }

  /** Resolves when the line is on disk. Lines added during a write are batched into the next write. */
  add(order: Order | Progress): Promise<void> {
    if (!this.#waiting) {
      const lines: string[] = []
      this.#waiting = { lines, synced: this.#written.then(() => this.#write(lines)) }
      this.#written = this.#waiting.synced
    }
    this.#waiting.lines.push(`${JSON.stringify(order)}\n`)
    return this.#waiting.synced
  }

  async close(): Promise<void> {
    await this.#written
    await this.#file.close()
  }

  async #write(lines: readonly string[]): Promise<void> {
    this.#waiting = undefined
    await this.#file.appendFile(lines.join(''))
    await this.#file.datasync()
  }
}

/** Reads the list; a missing file is an empty list. A truncated line was never accepted, and is skipped. */
export async function readAcceptedList(path: string): Promise<readonly (Order | Progress)[]> {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return ''
    throw error
  })
  const lines = text.split('\n').slice(0, -1)
  const whole = lines.filter((line) => line.endsWith('}'))
  return whole.map((line) => JSON.parse(line) as Order | Progress)
}
