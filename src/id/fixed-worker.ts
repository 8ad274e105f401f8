import { mkdir, open, readFile, rename } from 'node:fs/promises'
import { dirname } from 'node:path'
import { idError } from './core/index.ts'
import type { Worker, Workers } from './worker.ts'

/** After a crash, whoever starts again waits for this long at most. */
const RESERVE_MS = 3_000

/** A worker number that people give out: each process has another one, and a file of its own that outlives it. */
export interface FixedWorkerOptions {
  readonly number: number
  /**
   * Keeps the time that was reserved, so that a clock that is set back between two runs repeats no id. It has one user at
   * a time, by a claim in the folder `<file>.lock`: another one gets `FILE_LOCKED`.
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

/** A process that is started while the one before it still runs would make the same ids. */
async function lockFile(file: string): Promise<() => Promise<void>> {
  const folder = `${file}.lock`
  await mkdir(folder).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code !== 'EEXIST') throw idError('ID_SOURCE_FAILED', `${folder} cannot be written`, { cause })
  })
  const { nodeFiles } = await import('../host/disk/index.ts')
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

  /** In one step, and durable before it counts. */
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
      `${file} is no file of a worker number; remove it only if no id was made in the last minutes`,
    )
  return Number(text)
}
