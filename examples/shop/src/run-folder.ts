import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Databases } from './engines.ts'
import type { ModeName } from './modes/mode.ts'

/** What a run leaves for the audit and for tests: `.fenbu/shop/<run>/run.json`. */
export interface RunRecord {
  readonly run: string
  /** Where the books are. */
  readonly databases: Databases
  readonly mode: ModeName
  /** `host:port` of each, if several fenbu servers of the run keep the registry, on `data-1` and so on. */
  readonly members?: readonly string[]
  /** Of the supervisor. */
  readonly pid: number
  readonly startedMs: number
}

/** Runs that are kept; the oldest ones go when a new one starts. */
const RUNS_KEPT = 5

/** The files of one run, below the folder where the command is given. */
export class RunFolder {
  readonly run: string
  readonly path: string

  constructor(run: string) {
    this.run = run
    this.path = join(HOME, run)
  }

  /** The books, unless other databases are named. */
  get databases(): Databases {
    return {
      orders: `sqlite://${join(this.path, 'orders.db')}`,
      stock: `sqlite://${join(this.path, 'stock.db')}`,
    }
  }

  /** A mark for each order of which a provider has died on purpose. */
  get deaths(): string {
    return join(this.path, 'deaths')
  }

  /** The fenbu server's data. */
  get data(): string {
    return join(this.path, 'data')
  }

  /** That of a server of a cluster, counted from 1. */
  dataOf(member: number): string {
    return join(this.path, `data-${member}`)
  }

  /** The registry's cache files. */
  get cache(): string {
    return join(this.path, 'cache')
  }

  /** The client's list of accepted orders. */
  get accepted(): string {
    return join(this.path, 'accepted.jsonl')
  }

  /** The gateway's list of orders that it accepted to be bought later. */
  get promised(): string {
    return join(this.path, 'promised.jsonl')
  }

  /** What customers were told, unless it went by mail. */
  get letters(): string {
    return join(this.path, 'letters.log')
  }

  /** The picture that a burst leaves. */
  get plot(): string {
    return join(this.path, 'burst.svg')
  }

  async create(): Promise<void> {
    await mkdir(this.path, { recursive: true })
  }

  async write(record: RunRecord): Promise<void> {
    const path = join(this.path, RECORD)
    // The URLs of the databases may hold passwords.
    await writeFile(`${path}.new`, `${JSON.stringify(record, undefined, 2)}\n`, { mode: 0o600 })
    await rename(`${path}.new`, path)
  }

  async read(): Promise<RunRecord | undefined> {
    const text = await readFile(join(this.path, RECORD), 'utf8').catch(() => undefined)
    return text === undefined ? undefined : (JSON.parse(text) as RunRecord)
  }
}

const HOME = join('.fenbu', 'shop')
const RECORD = 'run.json'

/** Each run has a chroot of its own, so that the runs on one coordinator do not see each other. */
export function urlOfRun(engines: string, run: string): string {
  return `${engines.replace(/\/$/, '')}/fenbu-shop/${run}`
}

/** All runs, the newest first. */
export async function listRuns(): Promise<readonly RunRecord[]> {
  const names = await readdir(HOME).catch(() => [])
  const records = await Promise.all(names.map((name) => new RunFolder(name).read()))
  return records.filter((record) => record !== undefined).sort((a, b) => b.startedMs - a.startedMs)
}

/** Deletes the files of old runs whose supervisor is gone. */
export async function forgetOldRuns(): Promise<void> {
  for (const record of (await listRuns()).slice(RUNS_KEPT - 1)) {
    if (!isAlive(record.pid)) await rm(new RunFolder(record.run).path, { recursive: true, force: true })
  }
}

/** Whether a process with that id exists now. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
