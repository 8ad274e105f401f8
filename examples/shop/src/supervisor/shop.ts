import type { App } from 'fenbu'
import type { Lease } from 'fenbu/lock'
import type { ConsensusName } from 'fenbu/server'
import type { Ready } from '../child/role.ts'
import type { ShopOptions } from '../cli/options.ts'
import type { Terminal } from '../cli/terminal.ts'
import { isGateway } from '../page/state.ts'
import type { RunFolder } from '../run/run-folder.ts'
import type { RoleName } from '../shop-process.ts'
import type { Stores } from '../stores/stores.ts'
import { chooseMembers, portOf, urlOfMembers } from './cluster-members.ts'
import { PageRelay } from './page-relay.ts'
import { type Death, SupervisedProcess } from './supervised-process.ts'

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
  readonly processes: readonly SupervisedProcess[]
  /** The supervisor's own connection. */
  readonly app: App<Lease>
  readonly stores: Stores
  /** Product names and versions. */
  readonly engines: { readonly coordination: string; readonly mq: string; readonly databases: string }
  /** Sets the listener for unexpected process exits. */
  onDeath(listener: (death: Death) => void): void
}

type RoleProcesses = Pick<OpenShop, 'gateway' | 'orderProviders' | 'workers'>

/** The supervisor. It starts the processes in dependency order and drains them in reverse. */
export class Shop {
  readonly #options: ShopOptions
  readonly #folder: RunFolder
  readonly #terminal: Terminal
  readonly #processes: SupervisedProcess[] = []
  #members: readonly SupervisedProcess[] = []
  readonly #pageRelay: PageRelay
  #reportDeath: (death: Death) => void
  /** The arguments that make the monolith run the fenbu server. */
  #serving: readonly string[] = []
  #isClosing = false

  constructor(options: ShopOptions, folder: RunFolder, terminal: Terminal) {
    this.#options = options
    this.#folder = folder
    this.#terminal = terminal
    this.#pageRelay = new PageRelay(options.run, this.#processes, terminal)
    this.#reportDeath = ({ name, pid, signal, exitCode }) =>
      terminal.warn(`${name} (pid ${pid}) ended with ${signal ?? exitCode}; restarting it`)
  }

  /** Starts the cluster, and resolves with its URL. */
  async openCluster(addresses: readonly string[], consensus: ConsensusName): Promise<string> {
    this.#members = addresses.map((address, at) =>
      this.#supervise(`server-${at + 1}`, 'fenbu-server.js', () => [
        ...['--data', this.#folder.dataOf(at + 1), '--server-port', portOf(address)],
        ...['--cluster', addresses.join(), '--consensus', consensus],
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
    const server = this.#supervise('server', 'fenbu-server.js', (before) => [
      '--data',
      this.#folder.data,
      '--server-port',
      before ? new URL(before.url).port : '0',
    ])
    return (await server.up).url
  }

  /** Starts every role, in the shape that was asked for. */
  async open(engines: string): Promise<Omit<OpenShop, 'app' | 'stores' | 'engines'>> {
    const started =
      this.#options.shape === 'monolith' ? this.#openMonolith(engines) : await this.#openServices(engines)
    const processes = [...this.#processes]
    await Promise.all(processes.map(({ up }) => up))
    const onDeath = (listener: (death: Death) => void): void => {
      this.#reportDeath = listener
    }
    return {
      ...started,
      gatewayUrl: (await started.gateway.up).url,
      members: this.#members,
      processes,
      onDeath,
    }
  }

  /** Lets the web page show the totals of these stores, until the shop closes. */
  reportTotals(stores: Stores): void {
    void this.#pageRelay.relayTotals(stores, () => this.#isClosing)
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

  #openMonolith(engines: string): RoleProcesses {
    const monolith = this.#startRole('monolith', 'all', engines)
    return { gateway: monolith, orderProviders: [monolith], workers: [] }
  }

  /**
   * Starts the providers and subscribers, then the gateway and the buyer. Subscribers come first because an event
   * published before they subscribe does not reach them.
   */
  async #openServices(engines: string): Promise<RoleProcesses> {
    const one = (role: RoleName): SupervisedProcess => this.#startRole(role, role, engines)
    const two = (role: RoleName): SupervisedProcess[] =>
      [1, 2].map((n) => this.#startRole(`${role}-${n}`, role, engines))
    const [stockProviders, orderProviders] = [two('stock'), two('order')]
    const listeners = [one('shipper'), one('notifier')]
    await Promise.all([...stockProviders, ...orderProviders, ...listeners].map(({ up }) => up))
    return { gateway: one('gateway'), orderProviders, workers: [one('buyer'), ...listeners] }
  }

  /** Starts a process for a role. All roles get the same flags, and each reads those that it needs. */
  #startRole(name: string, role: RoleName | 'all', engines: string): SupervisedProcess {
    const { run, mode, shards, lock, mail, port, orders, burst, seed } = this.#options
    const flags = {
      role,
      run,
      mode,
      shards,
      lock,
      cache: this.#folder.cache,
      ...(orders !== undefined && { 'chaos-seed': seed, 'chaos-share': CRASH_SHARE }),
      ...(burst !== undefined && STORE),
    }
    return this.#supervise(
      name,
      'shop-process.js',
      (before) => [
        ...Object.entries(flags).flatMap(([option, value]) => [`--${option}`, `${value}`]),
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
      onReady: (source, pid, { url }) => {
        terminal.done(`${source.padEnd(8)} pid ${`${pid}`.padEnd(8)} ${url}`)
        this.#pageRelay.onReady(process)
      },
      onDied: (death) => this.#reportDeath(death),
      changed: () => this.#pageRelay.changed(),
      onMessage: (message) => this.#pageRelay.onMessage(name, message),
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
const CRASH_SHARE = 0.04

/**
 * Simulates a remote database during a burst, with a delay for each order. The buyer's concurrency
 * stays below the capacity of two providers.
 */
const STORE = { 'each-ms': 100, 'buyer-at-once': 12 }

/** Drain timeout, in ms, after which a process is killed. */
const DRAIN_MS_MAX = 10_000
