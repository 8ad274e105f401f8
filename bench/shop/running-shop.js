import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { postgresOf, sqliteOf } from './databases.js'
import { placeOrders } from './load.js'
import { countFsyncs, sampleUsage, usageBetween } from './usage.js'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const STOCK = 1_000_000_000
const POLL_MS = 10
const STALL_MS_MAX = 30_000
/** The tables that get a row when an order's work is complete. */
const LAST_WRITES = [
  ['orders', 'shop_delivery'],
  ['stock', 'shop_taken'],
]

/** The processes of one shop: the example (`fenbu`) or the hand-written `baseline`. */
export class RunningShop {
  #folder = mkdtempSync(join(tmpdir(), 'fenbu-bench-shop-'))
  #probes = []
  #probeServer = createServer((socket) => {
    socket.on('error', () => undefined)
    this.#probes.push({ socket, lines: createInterface({ input: socket })[Symbol.asyncIterator]() })
  })
  #processes = []
  #run
  #runFolder
  #database
  #supervisor
  #exited
  #port

  constructor(side) {
    this.side = side
  }

  /** Starts it on PostgreSQL if `postgres` is a server, and on SQLite otherwise. */
  async open({ mode, postgres, statements, log }) {
    this.#run = `${this.side}_${mode}`
    this.#runFolder = join(this.#folder, '.fenbu', 'shop', this.#run)
    this.#database = postgres ? await postgresOf(postgres, this.#run) : sqliteOf(this.#runFolder)
    const socket = join(this.#folder, 'probe')
    await once(this.#probeServer.listen(socket), 'listening')
    const program = this.side === 'baseline' ? 'bench/shop/baseline/main.js' : 'examples/shop/dist/main.js'
    const flags = ['--run', this.#run, '--mode', mode, '--stock', STOCK, '--port', 0, ...this.#database.flags]
    this.#supervisor = spawn(process.execPath, [join(ROOT, program), ...flags], {
      cwd: this.#folder,
      stdio: ['ignore', 'pipe', 'inherit'],
      env: {
        ...process.env,
        SHOP_ENGINES: '',
        NO_COLOR: '1',
        NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import ${new URL('probe.js', import.meta.url)}`,
        SHOP_PROBE: socket,
        SHOP_PROBE_TEXTS: statements ? '1' : '',
      },
    })
    this.#exited = once(this.#supervisor, 'exit')
    await this.#untilOpen(log)
    await this.#untilComplete(await this.#database.rowsIn('orders', 'shop_order'))
  }

  /** Places orders and waits until they are delivered. `cpuMs` and `wakeUps` are totals by process name. */
  async round(load) {
    const rows = await this.#database.rowsIn('orders', 'shop_order')
    const before = sampleUsage(this.#allProcesses())
    const { bodies, startMs, ...placed } = await placeOrders(this.#port, load)
    await this.#untilComplete(rows + bodies.length)
    const ms = performance.now() - startMs
    const usage = this.#usageSince(before)
    appendFileSync(join(this.#runFolder, 'accepted.jsonl'), bodies.join(''))
    return { ...placed, ...usage, orders: bodies.length, ms }
  }

  /** A round in which statements and round trips are counted by text, and fsyncs by process name if that is possible. */
  async countedRound(load) {
    const stopStatements = await this.#database.countStatements((command) => this.#ask(command))
    const stopFsyncs = await countFsyncs(this.#allProcesses())
    let fsyncs
    const { orders } = await this.round(load).finally(async () => {
      fsyncs = await stopFsyncs?.()
    })
    return { orders, fsyncs, ...(await stopStatements()) }
  }

  /** A round that writes a `.cpuprofile` for each process into the folder. */
  async profiledRound(load, folder) {
    mkdirSync(folder, { recursive: true })
    await this.#ask('startProfile')
    const { orders } = await this.round(load)
    await this.#ask('stopProfile', folder)
    return orders
  }

  /** The usage of the processes while no order arrives. */
  async idle(forMs) {
    const before = sampleUsage(this.#allProcesses())
    await sleep(forMs)
    return this.#usageSince(before)
  }

  /** Heap after a full garbage collection, and RSS, of each process. */
  memory() {
    return this.#ask('memory')
  }

  /** Closes the shop and runs its audit against the responses of all rounds. Throws if the audit fails. */
  async audit() {
    await this.#stop()
    const audit = [join(ROOT, 'examples/shop/dist/audit.js'), '--run', this.#run, '--json']
    const { stdout } = await promisify(execFile)(process.execPath, audit, { cwd: this.#folder })
    return JSON.parse(stdout)
  }

  async close() {
    await this.#stop()
    await this.#database?.close()
    this.#probeServer.close()
    rmSync(this.#folder, { recursive: true, force: true })
  }

  async #stop() {
    this.#supervisor?.kill('SIGINT')
    await this.#exited
  }

  /** Reads the process ids and the gateway's port from the output. Afterwards, passes on warnings and the processes' lines. */
  #untilOpen(log) {
    this.#processes.push({ name: 'supervisor', pid: this.#supervisor.pid })
    const output = []
    let isOpen = false
    return new Promise((resolve, reject) => {
      createInterface({ input: this.#supervisor.stdout }).on('line', (line) => {
        if (isOpen) return /^ {2}!|│/.test(line) && log(`${this.side}: ${line}`)
        output.push(line)
        const [, name, pid, url] = /(\S+) +pid (\d+) +(\S*)/.exec(line) ?? []
        if (name !== undefined) this.#processes.push({ name, pid })
        if (name === 'gateway') this.#port = Number(new URL(url).port)
        isOpen = line.includes('The shop is open')
        if (isOpen) resolve()
      })
      this.#exited.then(() => reject(new Error(`the ${this.side} shop did not open:\n${output.join('\n')}`)))
    })
  }

  async #untilComplete(orders) {
    for (const [side, table] of LAST_WRITES)
      for (let [most, sinceMs] = [-1, 0]; ; await sleep(POLL_MS)) {
        const rows = await this.#database.rowsIn(side, table)
        if (rows >= orders) break
        if (rows > most) [most, sinceMs] = [rows, performance.now()]
        if (performance.now() - sinceMs > STALL_MS_MAX)
          throw new Error(`${table} of the ${this.side} shop stays at ${rows} rows for ${orders} orders`)
      }
  }

  #allProcesses() {
    return [...this.#processes, ...this.#database.processes()]
  }

  #usageSince(before) {
    const after = sampleUsage(this.#allProcesses())
    return { cpuMs: usageBetween(before, after, 'cpuMs'), wakeUps: usageBetween(before, after, 'wakeUps') }
  }

  #ask(command, argument) {
    return Promise.all(
      this.#probes.map(async ({ socket, lines }) => {
        socket.write(`${JSON.stringify([command, argument])}\n`)
        const { done, value } = await lines.next()
        if (done) throw new Error(`a process of the ${this.side} shop has ended`)
        return JSON.parse(value)
      }),
    )
  }
}
