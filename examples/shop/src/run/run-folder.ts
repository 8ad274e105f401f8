import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ConsensusName } from 'fenbu/server'
import type { ModeName } from '../modes/mode.ts'
import type { Databases } from './engines.ts'

/** The record of a run, for the audit and for reopening: `.fenbu/shop/<run>/run.json`. */
export interface RunRecord {
  readonly run: string
  readonly databases: Databases
  readonly mode: ModeName
  /** `host:port` of each cluster member, with `--cluster`. Their data is in `data-1`, `data-2` and so on. */
  readonly members?: readonly string[]
  /** The members' consensus protocol. Raft if absent. */
  readonly consensus?: ConsensusName
  /** Process id of the supervisor. */
  readonly pid: number
  readonly startedMs: number
}

/** Unnamed runs that are kept; the oldest ones are deleted when a new one starts. */
const RUNS_KEPT = 5
/** The name of a run that was started without `--run`. */
const GENERATED_NAME = /^run-\d{17}$/

/** The files of one run, below the folder where the command is given. */
export class RunFolder {
  readonly run: string
  readonly path: string

  constructor(run: string) {
    this.run = run
    this.path = join(HOME, run)
  }

  /** The default SQLite databases. */
  get databases(): Databases {
    return {
      orders: `sqlite://${join(this.path, 'orders.db')}`,
      stock: `sqlite://${join(this.path, 'stock.db')}`,
    }
  }

  /** Folder with a marker for each order that has had an injected crash. */
  get crashMarkers(): string {
    return join(this.path, 'deaths')
  }

  /** The fenbu server's data. */
  get data(): string {
    return join(this.path, 'data')
  }

  /** The data of a cluster member, counted from 1. */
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

  /** The gateway's list of accepted asynchronous orders. */
  get gatewayAccepted(): string {
    return join(this.path, 'promised.jsonl')
  }

  /** URL of the shoppers' sessions, in a run without a fenbu server. */
  get sessions(): string {
    return `sqlite://${join(this.path, 'sessions.db')}`
  }

  /** The notification log, used without `--mail`. */
  get notificationLog(): string {
    return join(this.path, 'letters.log')
  }

  /** The plot of a burst. */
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

/** Each run has a chroot, namespace or group of its own, so that the runs on one engine do not see each other. */
export function urlOfRun(engines: string, run: string): string {
  // The path of a Redis URL is its database, and a namespace of Nacos is created by an operator.
  const [, redis, nacos] = /^(?:((?:redis|valkey)s?)|(nacos)):/.exec(engines) ?? []
  if (redis || nacos) {
    const name = nacos ? 'group' : 'namespace'
    const [address, query] = engines.split('?')
    const parameters = new URLSearchParams(query)
    const outer = parameters.get(name)
    parameters.set(name, `${outer ? `${outer}.` : ''}fenbu-shop.${run}`)
    return `${address}?${parameters}`
  }
  return `${engines.replace(/\/$/, '')}/fenbu-shop/${run}`
}

/** All runs, the newest first. */
export async function listRuns(): Promise<readonly RunRecord[]> {
  const names = await readdir(HOME).catch(() => [])
  const records = await Promise.all(names.map((name) => new RunFolder(name).read()))
  return records.filter((record) => record !== undefined).sort((a, b) => b.startedMs - a.startedMs)
}

/** Deletes the files of old unnamed runs whose supervisor is gone, except the run that is being opened. */
export async function deleteOldRuns(opening: string): Promise<void> {
  const unnamed = (await listRuns()).filter(({ run }) => GENERATED_NAME.test(run) && run !== opening)
  for (const record of unnamed.slice(RUNS_KEPT - 1)) {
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
