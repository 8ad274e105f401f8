import { copyFileSync, mkdirSync, statSync, truncateSync } from 'node:fs'
import { between, chance, type RandomSource, type VirtualTime } from '../../sim/simulator/index.ts'
import type { Timers } from '../../src/platform/base/index.ts'
import { NOW_MS } from '../../src/sql/clock.ts'
import { type SqliteConnection, sqliteOf } from '../../src/sql/connection/sqlite/index.ts'
import type { FileWorld } from '../../src/transaction/resource/sqlite/file-world.ts'
import { PREPARED } from '../../src/transaction/resource/sqlite/schema.ts'
import { SqliteFile } from '../../src/transaction/resource/sqlite/sqlite-file.ts'

const FILES = ['left', 'right', 'log'] as const
export type FileName = (typeof FILES)[number]

interface File {
  readonly path: string
  connect(): SqliteConnection
  /** Sees what is committed, and keeps SQLite from folding the `-wal` file in when the last process has gone. */
  readonly observer: SqliteConnection
  syncedBytes: number
}

/** Real SQLite files, from one start of a machine to its loss of power. Only the `-wal` files are written meanwhile. */
export class Disk {
  readonly files: Record<FileName, File> = {} as never

  /** With what `before` had synced, and for some files a part of the rest, torn anywhere. */
  static async mount(folder: string, random: RandomSource, before?: Disk): Promise<Disk> {
    const disk = new Disk()
    mkdirSync(folder)
    for (const name of FILES) {
      const { path, connect } = await sqliteOf(`sqlite:${folder}/${name}`)
      const old = before?.files[name]
      if (old) {
        for (const ending of ['', '-wal']) copyFileSync(old.path + ending, path + ending)
        const keptMax = chance(random, 0.5) ? old.syncedBytes : walBytesOf(path)
        truncateSync(`${path}-wal`, Math.floor(between(random, old.syncedBytes, keptMax)))
      }
      const observer = connect()
      observer.exec(
        `pragma synchronous = off; pragma journal_mode = wal; ${PREPARED}; pragma wal_checkpoint(truncate)`,
      )
      disk.files[name] = { path, connect, observer, syncedBytes: 0 }
    }
    before?.close()
    return disk
  }

  close(): void {
    for (const name of FILES) this.files[name].observer.close()
  }
}

/** A process on virtual time that can die before any statement, stand still, and find the disk full. */
export class FileProcess {
  isDead = false
  statementsLeft: number = Number.POSITIVE_INFINITY
  frozenUntilMs = 0
  fullUntilMs = 0
  readonly timers: Timers = { after: (delayMs, action) => this.#after(delayMs, action) }
  readonly #name: string
  readonly #time: VirtualTime
  readonly #random: RandomSource
  readonly #closings = new Set<() => void>()
  #leases = 0

  constructor(name: string, time: VirtualTime, random: RandomSource) {
    this.#name = name
    this.#time = time
    this.#random = random
  }

  open(file: File): SqliteFile {
    const sync = async (): Promise<void> => {
      const bytes = this.isDead ? 0 : walBytesOf(file.path)
      const takesMs = between(this.#random, 1, chance(this.#random, 0.1) ? 200 : 10)
      await new Promise<void>((resolve) => this.timers.after(takesMs, resolve))
      file.syncedBytes = Math.max(file.syncedBytes, bytes)
    }
    const world: FileWorld = {
      clock: this.#time.clock,
      timers: this.timers,
      walOf: () => ({ sync, loss: undefined, async close() {} }),
    }
    return new SqliteFile(file.path, () => this.#connect(file), world)
  }

  kill(): void {
    this.isDead = true
    for (const close of this.#closings) close()
  }

  #after(delayMs: number, action: () => void): { cancel(): void } {
    const fire = (): void => {
      if (this.isDead) return
      if (this.frozenUntilMs <= this.#time.nowMs) action()
      else timer = this.#time.after(this.frozenUntilMs - this.#time.nowMs, fire)
    }
    // Polling for a busy file is slowed down, because it would otherwise be most of a run.
    let timer = this.#time.after(delayMs + between(this.#random, 0, 20), fire)
    return { cancel: () => timer.cancel() }
  }

  #connect(file: File): SqliteConnection {
    if (this.isDead) throw new Error('the process is dead')
    const real = file.connect()
    real.exec('pragma synchronous = off; pragma wal_autocheckpoint = 0')
    const closings = this.#closings
    const close = (): void => void (closings.delete(close) && real.close())
    closings.add(close)
    const connection: Pick<SqliteConnection, keyof SqliteConnection> = {
      path: real.path,
      exec: (text) => real.exec(this.#admitted(text, real)),
      run: (text, values) => real.run(this.#admitted(text, real), values),
      query: (text, values = []) => {
        // Replaces the only random value that does not come from the seed.
        const isCreation = text.startsWith('insert into fenbu_coordinator')
        const given = isCreation ? [values[0], values[1], `${this.#name}_${++this.#leases}`] : values
        return real.query(this.#admitted(text, real), given)
      },
      close,
      get inTransaction() {
        return closings.has(close) && real.inTransaction
      },
    }
    return connection as SqliteConnection
  }

  /** The statement by the virtual clock, unless a fault comes first. */
  #admitted(text: string, real: SqliteConnection): string {
    if (--this.statementsLeft < 0) this.kill()
    if (this.isDead) throw new Error('the process is dead')
    if (
      this.#time.nowMs < this.fullUntilMs &&
      /^(insert|update|commit)/.test(text) &&
      chance(this.#random, 0.3)
    ) {
      if (real.inTransaction) real.exec('rollback')
      throw Object.assign(new Error('database or disk is full'), { code: 'SQLITE_FULL' })
    }
    return text.replaceAll(NOW_MS.sqlite, String(Math.floor(this.#time.clock.wallMs())))
  }
}

function walBytesOf(path: string): number {
  return statSync(`${path}-wal`).size
}
