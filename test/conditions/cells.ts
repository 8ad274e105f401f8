// Runs the cells of the tables in child processes. README.md describes the layout.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../free-port.ts'
import { sharedMariaDb, sharedPostgres, sharedRedis } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'

/** The resources that a row can name in `needs`. Its cell finds each result in `given`. */
const RESOURCES = {
  postgres: async () => (await sharedPostgres()).url,
  mysql: async () => (await sharedMariaDb()).url,
  redis: async () => (await sharedRedis()).url,
  /** Three ports on which nothing listens. */
  ports: () => Promise.all([freePort(), freePort(), freePort()]),
  /** The packages of `test/interop`. */
  packages: async () => void (await thirdPartyPackage('express-session')),
}

/** Only a cell that hangs takes this long. */
const TIMEOUT_MS = 120_000

/** A process that answers the requests of `cell-process.js`, one at a time. */
export class CellProcess {
  readonly #directory = mkdtempSync(join(tmpdir(), 'fenbu-cell-'))
  readonly #child: ChildProcess
  readonly #closed: Promise<unknown[]>
  #stderr = ''

  constructor(nodeFlags: string[] = []) {
    this.#child = fork(join(import.meta.dirname, 'cell-process.js'), {
      cwd: this.#directory,
      // A conversion of dates that depends on the time zone would go unnoticed in UTC.
      env: { ...process.env, TMPDIR: this.#directory, TZ: 'Asia/Shanghai' },
      execArgv: nodeFlags,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    this.#closed = once(this.#child, 'close')
    this.#child.stderr.on('data', (data) => {
      this.#stderr += data
    })
  }

  /** Rejects if the request fails or the process ends. */
  async ask(request: 'cells' | 'coverage' | 'run', argument?: unknown, timeoutMs = TIMEOUT_MS) {
    this.#child.send({ request, argument })
    const ended = this.#closed.then((how) => [{ failure: `the process ended (${how}):\n${this.#stderr}` }])
    const limit = setTimeout(() => this.#child.kill('SIGKILL'), timeoutMs).unref()
    const [{ failure, result }] = await Promise.race([once(this.#child, 'message'), ended])
    clearTimeout(limit)
    if (failure !== undefined) throw new Error(failure)
    return result
  }

  /** `own` has the resources that only the cell's table needs. */
  async run(cell, own = {}, timeoutMs = TIMEOUT_MS): Promise<void> {
    const given = {}
    for (const name of cell.needs) given[name] = await (own[name] ?? RESOURCES[name])()
    await this.ask('run', { ...cell, given }, timeoutMs)
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#closed
    rmSync(this.#directory, { recursive: true, force: true })
  }
}

export function inNewProcess<Result>(
  use: (child: CellProcess) => Promise<Result>,
  nodeFlags?: string[],
): Promise<Result> {
  const child = new CellProcess(nodeFlags)
  return use(child).finally(() => child.stop())
}

/** The cells that pass `filter`, as arguments for `it.each`: of one table, or of all without `hasOwnTests`. */
export async function listCells(child: CellProcess, filter, table?: string) {
  const cells = (await child.ask('cells', table)).filter(filter)
  return cells.map((cell) => [`${cell.table}, ${cell.module}, ${cell.row}: ${cell.condition}`, cell])
}
