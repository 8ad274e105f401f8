import type { App } from 'fenbu'
import type { Lease } from 'fenbu/lock'
import type { Books } from './books/books.ts'
import { chooseMembers, portOf, urlOfMembers } from './members.ts'
import type { ShopOptions } from './options.ts'
import { isGateway } from './page/state.ts'
import type { Ready } from './role.ts'
import type { RunFolder } from './run-folder.ts'
import type { RoleName } from './shop-process.ts'
import { type Death, SupervisedProcess } from './supervised-process.ts'
import { Switchboard } from './switchboard.ts'
import type { Terminal } from './terminal.ts'

/** The shop while it is open. */
export interface OpenShop {
  readonly gatewayUrl: string
  readonly gateway: SupervisedProcess
  readonly orderProviders: readonly SupervisedProcess[]
  /** The background consumers. */
  readonly workers: readonly SupervisedProcess[]
  /** The cluster members; empty without `--cluster`. */
  readonly members: readonly SupervisedProcess[]
  /** All processes, in start order. */
  readonly everybody: readonly SupervisedProcess[]
  /** The supervisor's own connection. */
  readonly app: App<Lease>
  readonly books: Books
  /** Product names and versions. */
  readonly engines: { readonly coordination: string; readonly mq: string; readonly databases: string }
  /** Sets the listener for unexpected process exits. */
  onDeath(listener: (death: Death) => void): void
}

type Staff = Pick<OpenShop, 'gateway' | 'orderProviders' | 'workers'>

/** The supervisor. It starts the processes in dependency order and drains them in reverse. */
export class Shop {
  readonly #options: ShopOptions
  readonly #folder: RunFolder
  readonly #terminal: Terminal
  readonly #processes: SupervisedProcess[] = []
  #members: readonly SupervisedProcess[] = []
  readonly #switchboard: Switchboard
  #tellDeath: (death: Death) => void
  /** The arguments that make the monolith run the fenbu server. */
  #serving: readonly string[] = []
  #isClosing = false

  constructor(options: ShopOptions, folder: RunFolder, terminal: Terminal) {
    this.#options = options
    this.#folder = folder
    this.#terminal = terminal
    this.#switchboard = new Switchboard(options.run, this.#processes, terminal)
    this.#tellDeath = ({ name, pid, signal, exitCode }) =>
      terminal.warn(`${name} (pid ${pid}) ended with ${signal ?? exitCode}; restarting it`)
  }

  /** Starts the coordination cluster, and resolves with its URL. */
  async openCluster(addresses: readonly string[]): Promise<string> {
    this.#members = addresses.map((address, at) =>
      this.#supervise(`server-${at + 1}`, 'fenbu-server.js', () => [
        ...['--data', this.#folder.dataOf(at + 1), '--server-port', portOf(address)],
        ...['--cluster', addresses.join()],
      ]),
    )
    await Promise.all(this.#members.map(({ up }) => up))
    return urlOfMembers(addresses)
  }

  /** Starts the standalone fenbu server, unless the monolith will run it, and resolves with its URL. */
  async openServer(): Promise<string> {
    if (this.#options.shape === 'monolith') {
      const addresses = await chooseMembers(1)
      this.#serving = ['--data', this.#folder.data, '--server-port', portOf(addresses[0]!)]
      return urlOfMembers(addresses)
    }
    const name = this.#members.length === 0 ? 'server' : 'server-mq'
    const server = this.#supervise(name, 'fenbu-server.js', (before) => [
      '--data',
      this.#folder.data,
      '--server-port',
      before ? new URL(before.url).port : '0',
    ])
    return (await server.up).url
  }

  /** Starts every role, in the shape that was asked for. */
  async open(engines: string): Promise<Omit<OpenShop, 'app' | 'books' | 'engines'>> {
    const staff =
      this.#options.shape === 'monolith' ? this.#openMonolith(engines) : await this.#openServices(engines)
    const everybody = [...this.#processes]
    await Promise.all(everybody.map(({ up }) => up))
    const onDeath = (listener: (death: Death) => void): void => {
      this.#tellDeath = listener
    }
    return { ...staff, gatewayUrl: (await staff.gateway.up).url, members: this.#members, everybody, onDeath }
  }

  /**
   * Drains the processes, callers before providers. After the gateway and the buyer, the others keep running until
   * `finished` resolves.
   */
  async close(finished: () => Promise<void>): Promise<void> {
    this.#isClosing = true
    await this.#drain(['gateway'], ['buyer'])
    try {
      await finished()
    } finally {
      await this.#drain(['monolith'], ['shipper', 'notifier'], ['order'], ['stock'], ['server'])
    }
  }

  /** Forced shutdown: kills all processes without draining. */
  killAll(): void {
    for (const process of this.#processes) process.kill('SIGKILL')
  }

  #openMonolith(engines: string): Staff {
    const monolith = this.#employ('monolith', 'all', engines)
    return { gateway: monolith, orderProviders: [monolith], workers: [] }
  }

  /**
   * Starts the providers and subscribers, then the gateway and the buyer. Subscribers come first because an event
   * published before they subscribe does not reach them.
   */
  async #openServices(engines: string): Promise<Staff> {
    const one = (role: RoleName): SupervisedProcess => this.#employ(role, role, engines)
    const two = (role: RoleName): SupervisedProcess[] =>
      [1, 2].map((n) => this.#employ(`${role}-${n}`, role, engines))
    const [stockProviders, orderProviders] = [two('stock'), two('order')]
    const listeners = [one('shipper'), one('notifier')]
    await Promise.all([...stockProviders, ...orderProviders, ...listeners].map(({ up }) => up))
    return { gateway: one('gateway'), orderProviders, workers: [one('buyer'), ...listeners] }
  }

  /** Starts a process for a role. All roles get the same flags, and each reads those that it needs. */
  #employ(name: string, role: RoleName | 'all', engines: string): SupervisedProcess {
    const { run, mode, shards, lock, mail, port, orders, burst, seed } = this.#options
    const told = {
      role,
      run,
      mode,
      shards,
      lock,
      cache: this.#folder.cache,
      ...(orders !== undefined && { 'chaos-seed': seed, 'chaos-share': DYING_SHARE }),
      ...(burst !== undefined && STORE),
    }
    return this.#supervise(
      name,
      'shop-process.js',
      (before) => [
        ...Object.entries(told).flatMap(([option, value]) => [`--${option}`, `${value}`]),
        ...(isGateway(name) ? ['--port', before ? new URL(before.url).port : `${port}`] : []),
        ...this.#serving,
      ],
      { SHOP_ENGINES: engines, SHOP_MAIL: mail },
    )
  }

  #supervise(
    name: string,
    program: string,
    args: (before: Ready | undefined) => readonly string[],
    env: Readonly<Record<string, string>> = {},
  ): SupervisedProcess {
    if (this.#isClosing) throw new Error('the shop is closing')
    const terminal = this.#terminal
    const process: SupervisedProcess = new SupervisedProcess({
      name,
      program,
      args,
      env,
      log: (source, line) => terminal.from(source, line),
      came: (source, pid, { url }) => {
        terminal.done(`${source.padEnd(8)} pid ${`${pid}`.padEnd(8)} ${url}`)
        this.#switchboard.came(process)
      },
      died: (death) => this.#tellDeath(death),
      changed: () => this.#switchboard.changed(),
      said: (message) => this.#switchboard.said(name, message),
    })
    this.#processes.push(process)
    return process
  }

  async #drain(...inTurn: readonly (readonly string[])[]): Promise<void> {
    for (const kinds of inTurn) {
      const processes = this.#processes.filter(({ name }) => kinds.some((kind) => name.startsWith(kind)))
      await Promise.all(processes.map((process) => process.drain(DRAIN_MS_MAX)))
      if (processes.length > 0) this.#terminal.done(`${processes.map(({ name }) => name).join(', ')} drained`)
    }
  }
}

/** Share of the orders in which an order provider crashes itself, with `--orders`. */
const DYING_SHARE = 0.04

/**
 * Simulates a remote database during a burst: concurrency per provider, and delay per order. The buyer's concurrency
 * stays below the capacity of two providers.
 */
const STORE = { 'store-at-once': 8, 'each-ms': 100, 'buyer-at-once': 12 }

/** Drain timeout, in ms, after which a process is killed. */
const DRAIN_MS_MAX = 10_000
