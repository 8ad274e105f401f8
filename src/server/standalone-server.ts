import type { FenbuError, World } from '../platform/base/index.ts'
import {
  Listener,
  nodeClock,
  nodeRandom,
  nodeTimers,
  type Service,
  type TlsOptions,
} from '../platform/host/index.ts'
import { reportUsers } from './accounts/user-report.ts'
import type { ManagementRequest, ManagementResponse, ManagementServer } from './admin/index.ts'
import { BaseServer } from './base-server.ts'
import type { MqServer } from './broker/index.ts'
import type { CoordinationServer } from './coordination/index.ts'
import { refusingMapService } from './data-sets/internal.ts'
import { COORDINATION_FOLDER, MQ_FOLDER } from './directory/data-folder.ts'
import { openServerLog } from './directory/open-log.ts'
import { serverError } from './errors.ts'
import { mainPortManagement } from './main-port-management.ts'
import { ServerDataSets } from './member/server-data-sets.ts'
import type { FeatureState } from './monitoring/server-state.ts'
import type { WriteAheadLog } from './storage/index.ts'

const NO_MAP =
  'a standalone server has no byte map; use connectDataSets of fenbu/kv, or app.kv, instead of connect'

/** The setup that all features share. */
interface FeatureSetup {
  readonly world: World
  readonly wal: WriteAheadLog
  readonly nodeId: string
  readonly onFailure: (error: FenbuError) => void
}

/** A server without a cluster. Opens the log, the features and the ports in this order, and closes them in reverse. */
export class StandaloneServer extends BaseServer {
  #coordination: CoordinationServer | undefined
  #mq: MqServer | undefined
  #dataSets: ServerDataSets | undefined
  /** Listener of the AMQP-only port. */
  #amqpListener: Listener | undefined
  #management: ManagementServer | undefined

  override get amqpPort(): number {
    return this.#amqpListener?.address.port ?? this.port
  }

  override get managementPort(): number | undefined {
    return this.#management?.address.port
  }

  /** Undefined if the broker does not run. */
  get mq(): MqServer | undefined {
    return this.#mq
  }

  protected get amqpListener(): Listener | undefined {
    return this.#amqpListener
  }

  protected override useTls(tls: TlsOptions): void {
    super.useTls(tls)
    this.#management?.setTls(tls)
  }

  protected manage(request: ManagementRequest): Promise<ManagementResponse> | undefined {
    return this.#mq && this.#manage(request)
  }

  protected useUsers(): void {
    this.#coordination?.setUsers(this.options.coordination)
    this.#mq?.setUsers(this.options.mq)
    this.#dataSets?.setUsers(this.options.coordination)
  }

  protected features(): FeatureState {
    return {
      coordination: this.#coordination,
      broker: () => this.#mq?.statistics(),
      brokerDiskShortage: this.#mq?.diskShortage,
      isBrokerAtObjectLimit: this.#mq?.instance.isAtObjectLimit,
      dataSets: this.#dataSets?.usage,
      cluster: undefined,
    }
  }

  protected async openComponents(): Promise<void> {
    const { clusterId, founders, consensus, nodeId } = this.identity
    if (founders !== undefined || consensus !== undefined)
      throw serverError(
        'SERVER_ROLE_DIFFERS',
        `${this.data} belongs to a member of cluster ${clusterId}; start it with --cluster${consensus ? ` and --consensus ${consensus}` : ''}`,
      )
    const { files } = this.folder
    const world: World = { clock: nodeClock, timers: nodeTimers, random: nodeRandom, files }
    const onFailure = (error: FenbuError): void => this.die(error)
    const wal = await openServerLog(world, this.folder, this.options)
    await this.useLog(wal)
    await this.folder.confirm()
    wal.onFailure = onFailure
    const setup = { world, wal, nodeId, onFailure }
    await Promise.all([this.#openCoordination(setup), this.#openMq(setup)])
    this.useUsers()
    if (this.options.only.includes('kv'))
      this.#dataSets = new ServerDataSets(this.options, { ...setup, clusterId: () => clusterId })
    await this.#dataSets?.openStored()
    if (this.options.definitions) {
      const { checkImported, definitionsRequest } = await import('./accounts/start-definitions.ts')
      checkImported(await this.#manage(definitionsRequest(this.options.definitions)))
    }
    if (this.#mq) reportUsers(this.#mq.instance.broker.users.overview())
    const services = [this.#coordination, this.#mq, this.#dataSets].flatMap(
      (feature) => feature?.service() ?? [],
    )
    services.push(this.#backupService(), refusingMapService(NO_MAP))
    await this.#openPorts(services)
    this.useReloadedTls()
  }

  async #openPorts(services: readonly Service[]): Promise<void> {
    const { port, amqpPort, managementPort } = this.options
    const management = mainPortManagement(this.options, this.#manage)
    this.listener = await Listener.open({ ...this.admission, ...management, port, services })
    if (this.#coordination) await this.openZookeeperPort(this.#coordination.service())
    if (this.#mq === undefined) return
    if (amqpPort !== undefined) {
      const amqp = { port: amqpPort, services: [this.#mq.service()], authenticated: true }
      this.#amqpListener = await Listener.open({ ...this.admission, ...amqp })
    }
    if (managementPort !== undefined) {
      const { ManagementServer } = await import('./admin/index.ts')
      const { managementHost: host, tls } = this.options
      this.#management = await ManagementServer.open({
        host,
        port: managementPort,
        tls,
        answer: this.#manage,
      })
    }
  }

  readonly #manage = async (request: ManagementRequest): Promise<ManagementResponse> => {
    const { answerManagementRequest } = await import('./admin/index.ts')
    return await answerManagementRequest(this.#mq?.instance, request)
  }

  protected async closeComponents(drainTimeoutMs: number): Promise<void> {
    await Promise.all([
      this.closePorts(drainTimeoutMs),
      this.#amqpListener?.close({ drainTimeoutMs }),
      this.#management?.close({ drainTimeoutMs }),
    ])
    await this.#coordination?.close()
    await this.#mq?.close()
    await this.#dataSets?.close()
  }

  #backupService(): Service {
    const { adminSecret: secret, coordination, mq } = this.options
    const hasPasswords = (coordination.requireAuth ?? coordination.superDigest ?? mq.users) !== undefined
    return this.backupService({
      credentials: secret === undefined ? {} : { secret },
      status: () => {
        if (hasPasswords && secret === undefined)
          throw serverError(
            'SERVER_BACKUP_FAILED',
            'a server with passwords reports its status only with a secret; start it with --users or --admin-secret-file',
          )
        return this.status()
      },
      parts: async () => {
        // A backup has all data, so it must not be a way around the passwords.
        if (hasPasswords && secret === undefined)
          throw serverError(
            'SERVER_BACKUP_FAILED',
            'a server with passwords allows backups only with a secret; start it with --users or --admin-secret-file',
          )
        return {
          coordination: this.#coordination?.replica,
          mq: this.#mq && { store: this.#mq.store },
          dataSets: this.#dataSets?.replicas,
        }
      },
      apVector: () => [],
    })
  }

  async #openCoordination(setup: FeatureSetup): Promise<void> {
    if (!this.options.only.includes('coordination')) return
    const { CoordinationServer } = await import('./coordination/index.ts')
    const options = this.options.coordination
    this.#coordination = await CoordinationServer.open({
      ...setup,
      folder: COORDINATION_FOLDER,
      options,
      hasLostClients: this.options.hasLostClients,
      facts: { disk: this.diskSpace },
    })
  }

  async #openMq(setup: FeatureSetup): Promise<void> {
    if (!this.options.only.includes('mq')) return
    const { MqServer } = await import('./broker/index.ts')
    this.#mq = await MqServer.open({ ...setup, folder: MQ_FOLDER, options: this.options.mq })
  }
}
