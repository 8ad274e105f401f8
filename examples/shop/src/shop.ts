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
  /** They do what no customer waits for. */
  readonly workers: readonly SupervisedProcess[]
  /** The servers of its own cluster; none if it has none. */
  readonly members: readonly SupervisedProcess[]
  /** All of them, from the back to the front. */
  readonly everybody: readonly SupervisedProcess[]
  /** What the supervisor itself is connected with. */
  readonly app: App<Lease>
  readonly books: Books
  /** As they call themselves. */
  readonly engines: { readonly coordination: string; readonly mq: string; readonly databases: string }
  /** Told of every process that ended without being asked to. */
  onDeath(listener: (death: Death) => void): void
}

type Staff = Pick<OpenShop, 'gateway' | 'orderProviders' | 'workers'>

/** The processes of the shop, started from the back to the front and drained from the front to the back. */
export class Shop {
  readonly #options: ShopOptions
  readonly #folder: RunFolder
  readonly #terminal: Terminal
  readonly #processes: SupervisedProcess[] = []
  #members: readonly SupervisedProcess[] = []
  readonly #switchboard: Switchboard
  #tellDeath: (death: Death) => void
  /** What makes the monolith its own server. */
  #serving: readonly string[] = []
  #isClosing = false

  constructor(options: ShopOptions, folder: RunFolder, terminal: Terminal) {
    this.#options = options
    this.#folder = folder
    this.#terminal = terminal
    this.#switchboard = new Switchboard(options.run, this.#processes, terminal)
    this.#tellDeath = ({ name, pid, signal, exitCode }) =>
      terminal.warn(`${name} (pid ${pid}) ended with ${signal ?? exitCode} and is started again`)
  }

  /** Starts several fenbu servers that keep the same registry; resolves with the URL of them all. */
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

  /** Starts the fenbu server of this run that stands alone, unless it starts with the monolith; resolves with its URL. */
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
   * Drains every process, so that each one can finish what it has with those behind it. When gateway and buyer are gone,
   * the others go on until `finished` resolves.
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

  /** For the impatient: nothing is finished, nothing stays behind. */
  killAll(): void {
    for (const process of this.#processes) process.kill('SIGKILL')
  }

  #openMonolith(engines: string): Staff {
    const monolith = this.#employ('monolith', 'all', engines)
    return { gateway: monolith, orderProviders: [monolith], workers: [] }
  }

  /**
   * Starts the providers and those who listen to news; when they are up, the gateway and the buyer: what is told before
   * anybody has subscribed is heard by nobody.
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

  /** All are told the same, and each role reads what is its own. */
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

/** The share of the orders at which an order provider kills itself while orders are placed under chaos. */
const DYING_SHARE = 0.04

/**
 * What the store bears during a burst, like a database elsewhere: orders of one provider at a time, and how long each
 * takes. The buyer asks for less than two providers may give.
 */
const STORE = { 'store-at-once': 8, 'each-ms': 100, 'buyer-at-once': 12 }

/** What a process may take to finish what it has, before it is killed. */
const DRAIN_MS_MAX = 10_000
