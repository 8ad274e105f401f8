import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { askServer } from '../../../src/server/cluster/peers/index.ts'
import { type FenbuServer, type ServerOptions, startServer } from '../../../src/server/index.ts'
import { loopbackHosts } from '../cluster/processes/hosts.ts'
import type { ConfigurableBroker } from './embedded-broker.ts'

/** Servers do not announce elections, so they are polled. */
const POLL_MS = 20

/** Three cluster members in this process. `port` is that of member 0, which begins as a follower and so relays. */
export class BrokerCluster implements ConfigurableBroker {
  readonly addresses: string[]
  readonly folder: string
  readonly servers: (FenbuServer | undefined)[] = []
  #options: ServerOptions

  constructor(folder: string, addresses: readonly string[], options: ServerOptions) {
    this.folder = folder
    this.addresses = [...addresses]
    this.#options = options
  }

  get port(): number {
    return this.portOf(0)
  }

  /** An AMQP URL with all members. */
  get url(): string {
    return `amqp://${this.addresses.join()}`
  }

  portOf(member: number): number {
    return Number(this.addresses[member]!.split(':')[1])
  }

  async startMember(member: number, options: ServerOptions = {}): Promise<FenbuServer> {
    const server = await startServer({
      drainTimeoutMs: 1_000,
      ...this.#options,
      ...options,
      port: this.portOf(member),
      data: join(this.folder, `${member}`),
      cluster: { onProblem: () => undefined, ...this.#options.cluster, members: this.addresses },
    })
    server.onDeath((error) => {
      throw error
    })
    this.servers[member] = server
    return server
  }

  async stopMember(member: number): Promise<void> {
    await this.servers[member]?.close()
    this.servers[member] = undefined
  }

  ask(member: number, request: Parameters<typeof askServer>[1]): ReturnType<typeof askServer> {
    const { cluster, tls } = this.#options
    const credentials = {
      ...(cluster?.secret && { secret: cluster.secret }),
      ...(tls && { tls: { ...tls, requireClientCertificate: false } }),
    }
    return askServer(this.addresses[member]!, request, { credentials, timeoutMs: 120_000 })
  }

  /** Waits until a member leads the broker's group, and returns its number. */
  async leader(): Promise<number> {
    for (;;) {
      const leader = await this.#findLeader()
      if (leader >= 0) return leader
      await delay(POLL_MS)
    }
  }

  /** Makes a member the leader of all groups. */
  async transferTo(member: number): Promise<void> {
    const node = this.servers[member]!.identity.nodeId
    const transfer = (): Promise<unknown> =>
      this.ask(member, { ask: 'transfer', node }).catch(() => undefined)
    while (!(await transfer()) || (await this.#findLeader()) !== member) await delay(POLL_MS)
  }

  async start(): Promise<void> {
    await Promise.all(this.addresses.map((_, member) => this.startMember(member)))
    if ((await this.leader()) === 0) await this.transferTo(1)
  }

  /** Stops all members, the leader first, so that its last entries are committed. */
  async kill(): Promise<void> {
    const leader = await this.#findLeader()
    if (leader >= 0) await this.stopMember(leader)
    await Promise.all(this.servers.map((_, member) => this.stopMember(member)))
  }

  async setConsumerTimeout(consumerTimeoutMs: number): Promise<void> {
    await this.kill()
    this.#options = { ...this.#options, mq: { ...this.#options.mq, consumerTimeoutMs } }
    await this.start()
  }

  async stop(): Promise<void> {
    await this.kill()
    await rm(this.folder, { recursive: true, force: true })
  }

  async #findLeader(): Promise<number> {
    const leads = async (member: number): Promise<boolean> => {
      const report =
        this.servers[member] && (await this.ask(member, { ask: 'report' }).catch(() => undefined))
      return report?.groups.some(({ name, role }) => name === 'mq' && role === 'leader') ?? false
    }
    return (await Promise.all(this.addresses.map((_, member) => leads(member)))).indexOf(true)
  }
}

/** Prepares a cluster of three on free ports, without starting it. `options` apply to every member. */
export async function newBrokerCluster(options: ServerOptions = {}): Promise<BrokerCluster> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-mq-cluster-'))
  return new BrokerCluster(folder, (await loopbackHosts(3)).addresses, options)
}

export async function startBrokerCluster(options: ServerOptions = {}): Promise<BrokerCluster> {
  const cluster = await newBrokerCluster(options)
  await cluster.start()
  return cluster
}
