import { getHeapStatistics } from 'node:v8'
import { runDetached } from '../platform/async-context/index.ts'
import { abortable, describeError, describeProblem, type FenbuError } from '../platform/base/index.ts'
import {
  type Certificates,
  formatAddress,
  type HttpListener,
  hostError,
  Listener,
  type ListenerOptions,
  nodeTaskWorld,
  purposeProblem,
  renewedTls,
  type Service,
  type TlsOptions,
  validityProblem,
} from '../platform/host/index.ts'
import { callOrThrowLater, isLogging, log, warn, warnAtStart } from '../platform/telemetry/index.ts'
import type { RemovedUsers } from './accounts/removed-users.ts'
import { warnOfDefinedUsers } from './accounts/user-report.ts'
import type { ManagementRequest, ManagementResponse } from './admin/index.ts'
import { LastBackup } from './backup/last-backup.ts'
import { type BackupSource, backupService, type ServerStatus } from './backup/service.ts'
import type { DiskSpace } from './coordination/index.ts'
import type { DataFolder } from './directory/data-folder.ts'
import type { ServerIdentity } from './directory/identity.ts'
import { LOG_FOLDER } from './directory/open-log.ts'
import { serverError } from './errors.ts'
import type { FenbuServer, ReloadableServer } from './fenbu-server.ts'
import type { FeatureState, ServerState } from './monitoring/server-state.ts'
import { alarmsOf, ServerWatch } from './monitoring/server-watch.ts'
import type { ResolvedServerOptions, ServerOptions } from './options.ts'
import type { WriteAheadLog } from './storage/index.ts'

/**
 * The life cycle that standalone servers and cluster members share: one data folder, one log, the ports, and shutdown.
 */
export abstract class BaseServer implements FenbuServer, ReloadableServer {
  /** Replaced when the users are reloaded. */
  protected options: ResolvedServerOptions
  protected readonly folder: DataFolder
  protected log: WriteAheadLog | undefined
  protected listener: Listener | undefined
  /** Listener of the ZooKeeper-only port. */
  #zookeeperListener: Listener | undefined
  #monitoring: HttpListener | undefined
  #watch: ServerWatch | undefined
  #removedUsers: RemovedUsers | undefined
  #tls: TlsOptions | undefined
  #isOpen = false
  readonly #lastBackup: LastBackup
  readonly #listeners: ((error: FenbuError) => void)[] = []
  #opening: Promise<void> | undefined
  #death: FenbuError | undefined
  #closing: Promise<void> | undefined

  constructor(options: ResolvedServerOptions, folder: DataFolder) {
    this.options = options
    this.folder = folder
    this.#tls = options.tls
    this.#lastBackup = new LastBackup(folder.files)
  }

  get url(): string {
    return `fenbu://${formatAddress({ host: this.host, port: this.port })}`
  }

  get host(): string {
    return this.options.host
  }

  get port(): number {
    return this.listener?.address.port ?? this.options.port
  }

  get zookeeperPort(): number {
    return this.#zookeeperListener?.address.port ?? this.port
  }

  get amqpPort(): number {
    return this.port
  }

  get managementPort(): number | undefined {
    return undefined
  }

  get monitoringPort(): number | undefined {
    return this.#monitoring?.address.port
  }

  get data(): string {
    return this.folder.path
  }

  get identity(): ServerIdentity {
    return this.folder.identity
  }

  /** Opens all components. On failure or abort it closes those that were opened. */
  async open(signal?: AbortSignal): Promise<this> {
    try {
      signal?.throwIfAborted()
      this.#opening = this.#open()
      await abortable(this.#opening, signal)
      return this
    } catch (error) {
      await this.close()
      // If the server died while opening, that failure is the root cause.
      throw this.#death ?? error
    }
  }

  async reloadTls(certificates: Certificates): Promise<void> {
    const tls = renewedTls(this.#tls, certificates)
    const problem = certificates.cert === undefined ? undefined : this.purposeProblem(tls)
    // A server whose present certificate has the same defect loses nothing, and may need the new validity period.
    if (problem !== undefined && this.purposeProblem(this.#tls!) === undefined)
      throw hostError('HOST_TLS_INVALID', `reloadTls: ${problem}`)
    if (problem !== undefined) warn(problem, { type: 'FenbuServer' })

    const previous = this.#tls!
    this.useTls(tls)
    this.#tls = tls
    log('tls.reloaded', {})
    for (const found of await this.reloadProblems(tls, previous)) warn(found, { type: 'FenbuServer' })
  }

  async reloadUsers({
    coordination = {},
    mq = {},
  }: Pick<ServerOptions, 'coordination' | 'mq'>): Promise<void> {
    const { resolveBrokerOptions } = await import('./broker/internal.ts')
    const { RemovedUsers } = await import('./accounts/removed-users.ts')
    const { users } = resolveBrokerOptions(mq)

    const kept = new Set(users.map(({ name }) => name))
    const removed = (this.options.mq.users ?? []).map(({ name }) => name).filter((name) => !kept.has(name))
    if (this.options.only.includes('mq') && !this.isClosing)
      this.#removedUsers ??= new RemovedUsers(nodeTaskWorld, (request) => this.manage(request))
    const deletion = this.#removedUsers?.delete(removed)

    this.options = { ...this.options, coordination, mq }
    this.useUsers()
    warnOfDefinedUsers(removed, this.options.definitions)
    await deletion
    log('users.reloaded', { configured: users.length })
  }

  onDeath(listener: (error: FenbuError) => void): void {
    if (this.#death) listener(this.#death)
    else this.#listeners.push(listener)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close(this.options.drainTimeoutMs)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  protected abstract openComponents(): Promise<void>

  protected abstract features(): FeatureState

  /** Listener of the AMQP-only port. */
  protected abstract get amqpListener(): Listener | undefined

  /** Passes the users of `options` to the open components. Call it again for one that was opening during a reload. */
  protected abstract useUsers(): void

  /** Has the broker's leader answer a request. Returns undefined while this server has not opened its broker. */
  protected abstract manage(request: ManagementRequest): Promise<ManagementResponse> | undefined

  /** Describes who will refuse this server because its certificate was issued for another purpose. */
  protected purposeProblem({ cert }: TlsOptions): string | undefined {
    const problem = purposeProblem(cert!, 'serverAuth')
    return problem && `clients will refuse this server: its ${problem}; issue one with serverAuth`
  }

  /** Describes the defects of reloaded certificates that do not reject the reload. */
  protected async reloadProblems(_tls: TlsOptions, _previous: TlsOptions): Promise<readonly string[]> {
    return []
  }

  protected useTls(tls: TlsOptions): void {
    for (const listener of this.#openListeners) listener.setTls(tls)
  }

  /** Called once all ports are open. A reload has missed those that were not open yet. */
  protected useReloadedTls(): void {
    if (this.#tls && this.#tls !== this.options.tls) this.useTls(this.#tls)
  }

  /** Takes over the opened log, and starts to watch its disk. */
  protected async useLog(wal: WriteAheadLog): Promise<void> {
    this.log = wal
    await this.#lastBackup.load()
    const { reserveBytes } = wal
    // The broker blocks publishers above the reserve, so a backlog that fills the disk may never reach it.
    const measure = async () =>
      this.features().brokerDiskShortage ?? {
        freeBytes: await this.folder.files.freeBytes(LOG_FOLDER),
        reserveBytes,
      }
    this.#watch = new ServerWatch(nodeTaskWorld, this.#state, measure)
    await this.#watch.start()
    // `abortOpening` has already run, and would miss what opens from here on.
    if (this.isClosing) throw serverError('SERVER_START_FAILED', 'the server was closed while it started')
  }

  protected readonly diskSpace = (): DiskSpace | undefined => this.#watch?.disk

  /** Called first on close, to abort an `openComponents` that could wait forever. */
  protected async abortOpening(): Promise<void> {}

  /** Closes what `openComponents` opened, except the log and the folder. Some components may not have been opened. */
  protected abstract closeComponents(drainTimeoutMs: number): Promise<void>

  protected async openZookeeperPort(service: Service): Promise<void> {
    const { zookeeperPort: port } = this.options
    if (port === undefined) return
    this.#zookeeperListener = await Listener.open({ ...this.admission, port, services: [service] })
  }

  protected backupService(source: Omit<BackupSource, 'identity' | 'files' | 'lastBackup'>): Service {
    const whole = {
      ...source,
      identity: () => this.identity,
      files: this.folder.files,
      lastBackup: this.#lastBackup,
    }
    return backupService(async () => (await import('./backup/sender.ts')).backupSender(whole))
  }

  protected status(): ServerStatus {
    const state = this.#state()
    const { nodeId, disk, lastBackupMs = 0 } = state
    const alarms = Object.entries(alarmsOf(state)).flatMap(([resource, isRaised]) =>
      isRaised ? resource : [],
    )
    return {
      nodeId,
      isMember: this.options.cluster !== undefined,
      ...(disk && { disk }),
      alarms,
      lastBackupMs,
    }
  }

  /** Admission options, the same for every port. */
  protected get admission(): Omit<ListenerOptions, 'port' | 'services'> {
    const { host, insecure, maxConnections, maxConnectionsPerPeer, connection } = this.options
    const tls = this.#tls
    return {
      host,
      insecure,
      // Broker clients and cluster members always authenticate.
      authenticated: this.options.coordination.requireAuth !== undefined,
      maxConnections,
      connection,
      ...(tls && { tls }),
      ...(maxConnectionsPerPeer !== undefined && { maxConnectionsPerPeer }),
    }
  }

  /** Closes the main port and the ZooKeeper port. */
  protected async closePorts(drainTimeoutMs: number): Promise<void> {
    // The clients of both ports need the connections of the other members, which arrive at the main port.
    const zookeeperClosed = this.#zookeeperListener?.close({ drainTimeoutMs })
    await Promise.all([zookeeperClosed, this.listener?.close({ drainTimeoutMs }, zookeeperClosed)])
  }

  protected get isClosing(): boolean {
    return this.#closing !== undefined
  }

  /** Shuts down without draining: after a failure, the state on disk is unknown until the next start recovers it. */
  protected die(error: FenbuError): void {
    if (this.#death || this.#closing) return
    this.#death = error
    log('server.failed', { error })
    // A failure during startup rejects `open`. A later one must not go unnoticed.
    if (this.#isOpen && !isLogging() && this.#listeners.length === 0)
      process.emitWarning(`the server at ${this.url} has stopped: ${describeProblem(error)}`, {
        type: 'FenbuServer',
        code: error.code,
      })
    this.#closing = this.#close(0).catch((failure: unknown) => {
      process.emitWarning(failure instanceof Error ? failure : describeError(failure))
    })
    for (const listener of this.#listeners) callOrThrowLater(() => runDetached(() => listener(error)))
  }

  async #open(): Promise<void> {
    const { monitoringHost: host, monitoringPort: port } = this.options
    this.#warnOfCertificate()
    this.#warnOfSmallHeap()
    // First, so that probes are answered during recovery and while a member waits for its cluster.
    if (port !== undefined) {
      const { openMonitoringPort } = await import('./monitoring/monitoring-port.ts')
      this.#monitoring = await openMonitoringPort({ host, port }, this.#state)
    }
    await this.openComponents()
    if (this.isClosing && !this.#death) return
    this.#isOpen = true
    log('server.ready', { url: this.url, monitoringPort: this.monitoringPort })
  }

  /** The server starts all the same, so that a reload can replace the certificate. */
  #warnOfCertificate(): void {
    if (this.#tls?.cert === undefined) return
    const problem = validityProblem(this.#tls.cert)
    if (problem) warn(`clients will refuse this server: its ${problem}`, { type: 'FenbuServer' })
    const wrongPurpose = this.purposeProblem(this.#tls)
    if (wrongPurpose) warn(wrongPurpose, { type: 'FenbuServer' })
  }

  /** The data sets are on the heap, and the rest of the server and the garbage collector need room beside them. */
  #warnOfSmallHeap(): void {
    const { only, kv } = this.options
    const heapBytes = getHeapStatistics().heap_size_limit
    if (!only.includes('kv') || kv.maxBytes <= heapBytes / 2) return

    const limitMib = Math.ceil(kv.maxBytes / 2 ** 20)
    const heapMib = Math.floor(heapBytes / 2 ** 20)
    warnAtStart(
      `data sets and sessions may grow to ${limitMib} MiB, more than half of Node's heap limit of ${heapMib} MiB, so the server can run out of memory before it refuses writes; lower kv.maxBytes (--max-data-bytes), or set NODE_OPTIONS=--max-old-space-size=${2 * limitMib}`,
    )
  }

  get #openListeners(): readonly Listener[] {
    return [this.listener, this.#zookeeperListener, this.amqpListener].filter((one) => one !== undefined)
  }

  readonly #state = (): ServerState => ({
    ...this.features(),
    phase: this.isClosing ? 'stopping' : this.#isOpen ? 'running' : 'starting',
    nodeId: this.identity.nodeId,
    clusterId: this.identity.clusterId,
    log: this.log,
    lastBackupMs: this.#lastBackup.wallMs,
    disk: this.diskSpace(),
    pendingFileMs: this.folder.files.pendingMs(),
    listeners: this.#openListeners,
    tls: this.#tls,
  })

  async #close(drainTimeoutMs: number): Promise<void> {
    if (this.#isOpen && !this.#death) log('server.stopping', {})
    try {
      void this.#removedUsers?.stop()
      await this.abortOpening()
      // The disk may fail during startup. Components that open after that must be closed too.
      await this.#opening?.catch(() => undefined)
      await Promise.all([this.#watch?.close(), this.closeComponents(drainTimeoutMs)])
      await this.log?.close()
    } finally {
      await this.#monitoring?.close({ drainTimeoutMs: 0 })
      await this.folder.close()
    }
  }
}
