import { mkdir, open, readFile, rename } from 'node:fs/promises'
import { dirname } from 'node:path'
import { idError } from './core/index.ts'
import type { Worker, Workers } from './worker.ts'

/** Length of a reservation, and so the longest wait after a crash, in ms. */
const RESERVE_MS = 3_000

/** A manually assigned worker id. Each process needs its own number and its own persistent file. */
export interface FixedWorkerOptions {
  /**
   * The worker id, which must fit the worker bits of the layout. Two processes with the same one can repeat
   * ids.
   */
  readonly number: number
  /**
   * File that stores the reserved time, so that a clock rollback between two runs repeats no id. It is locked through
   * the directory `<file>.lock`; a second process gets `FILE_LOCKED`.
   */
  readonly file: string
}

export function fixedWorkers({ number, file }: FixedWorkerOptions): Workers {
  const take = async (): Promise<Worker> => {
    const release = await lockFile(file)
    try {
      return new FixedWorker(number, file, await readReserved(file), release)
    } catch (error) {
      await release()
      throw error
    }
  }
  return { reserveMs: RESERVE_MS, take }
}

/** Locks the file: a process that starts while its predecessor is still running would generate the same ids. */
async function lockFile(file: string): Promise<() => Promise<void>> {
  const folder = `${file}.lock`
  await mkdir(folder).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code !== 'EEXIST') throw idError('ID_SOURCE_FAILED', `${folder} cannot be written`, { cause })
  })
  const { nodeFiles } = await import('../platform/host/disk/index.ts')
  const files = nodeFiles(folder, { durable: false })
  try {
    const lock = await files.lock('')
    return () => lock.release().finally(files.close)
  } catch (error) {
    await files.close()
    throw error
  }
}

class FixedWorker implements Worker {
  readonly number: number
  readonly freeFromMs: number
  reservedUntilMs: number
  readonly close: () => Promise<void>
  readonly #file: string

  constructor(number: number, file: string, freeFromMs: number, close: () => Promise<void>) {
    this.close = close
    this.number = number
    this.freeFromMs = freeFromMs
    this.reservedUntilMs = freeFromMs
    this.#file = file
  }

  async reserve(untilMs: number): Promise<void> {
    if (untilMs > this.reservedUntilMs) await this.#write(untilMs)
  }

  async giveBack(untilMs: number): Promise<void> {
    if (untilMs < this.reservedUntilMs) await this.#write(untilMs)
  }

  /** Replaces the file atomically and durably before the reservation is used. */
  async #write(untilMs: number): Promise<void> {
    const next = `${this.#file}.next`
    try {
      await durably(next, 'w', (file) => file.writeFile(`${untilMs}\n`))
      await rename(next, this.#file)
      await durably(dirname(this.#file), 'r')
    } catch (cause) {
      throw idError(
        'ID_SOURCE_FAILED',
        `${this.#file}: the time of worker ${this.number} cannot be written`,
        { cause },
      )
    }
    this.reservedUntilMs = untilMs
  }
}

type File = Awaited<ReturnType<typeof open>>

async function durably(path: string, flags: string, write?: (file: File) => Promise<void>): Promise<void> {
  const file = await open(path, flags)
  try {
    await write?.(file)
    await file.sync()
  } finally {
    await file.close()
  }
}

async function readReserved(file: string): Promise<number> {
  let text: string
  try {
    text = await readFile(file, 'utf8')
  } catch (error) {
    if ((error as { readonly code?: unknown }).code === 'ENOENT') return 0
    throw error
  }
  if (!/^\d{1,15}\n$/.test(text))
    throw idError(
      'ID_SOURCE_FAILED',
      `${file} is not a worker reservation file; remove it only if no id was generated in the last minutes`,
    )
  return Number(text)
}
