import type { FenbuError } from '../base/index.ts'
import { formatAddress, Listener, type ListenerOptions, type Service } from '../host/index.ts'
import type { WriteAheadLog } from '../storage/index.ts'
import type { DataFolder } from './data-folder.ts'
import type { ServerIdentity } from './identity.ts'
import type { ResolvedServerOptions } from './options.ts'
import type { FenbuServer } from './start-server.ts'

/** What all servers have in common: one folder, one log, one port, and one end. The folder is the server's from the start. */
export abstract class BaseServer implements FenbuServer {
  protected readonly options: ResolvedServerOptions
  protected readonly folder: DataFolder
  protected log: WriteAheadLog | undefined
  protected listener: Listener | undefined
  /** Where only the protocol of ZooKeeper is spoken. */
  #zookeeperListener: Listener | undefined
  readonly #listeners: ((error: FenbuError) => void)[] = []
  #opening: Promise<void> | undefined
  #death: FenbuError | undefined
  #closing: Promise<void> | undefined

  constructor(options: ResolvedServerOptions, folder: DataFolder) {
    this.options = options
    this.folder = folder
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

  get data(): string {
    return this.folder.path
  }

  get identity(): ServerIdentity {
    return this.folder.identity
  }

  /** Opens everything, or closes again what was opened. */
  async open(): Promise<this> {
    this.#opening = this.openComponents()
    try {
      await this.#opening
      return this
    } catch (error) {
      await this.close()
      // What opens fails because of what was closed; why that was is the news.
      throw this.#death ?? error
    }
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

  /** Called before anything is closed: whoever opens something that may take for ever gives it up. */
  protected async abortOpening(): Promise<void> {}

  /** Closes what `openParts` opened, but log and folder; some of it may not be there. */
  protected abstract closeComponents(drainTimeoutMs: number): Promise<void>

  protected async openZookeeperPort(service: Service): Promise<void> {
    const { zookeeperPort: port } = this.options
    if (port === undefined) return
    this.#zookeeperListener = await Listener.open({ ...this.admission, port, services: [service] })
  }

  /** Who may connect, the same at every port. */
  protected get admission(): Omit<ListenerOptions, 'port' | 'services'> {
    const { host, insecure, tls, maxConnections, maxConnectionsPerPeer } = this.options
    return {
      host,
      insecure,
      // Clients of the broker and members of a cluster always have to say who they are.
      authenticated: this.options.coordination.requireAuth !== undefined,
      maxConnections,
      ...(tls && { tls }),
      ...(maxConnectionsPerPeer !== undefined && { maxConnectionsPerPeer }),
    }
  }

  /** With every port that all servers may have. */
  protected async closePorts(drainTimeoutMs: number): Promise<void> {
    const listeners = [this.listener, this.#zookeeperListener]
    await Promise.all(listeners.map((listener) => listener?.close({ drainTimeoutMs })))
  }

  protected get isClosing(): boolean {
    return this.#closing !== undefined
  }

  /** Nothing more is answered: what is on disk is not known any more until the next start reads it. */
  protected die(error: FenbuError): void {
    if (this.#death || this.#closing) return
    this.#death = error
    this.#closing = this.#close(0).catch((failure: unknown) => {
      process.emitWarning(failure instanceof Error ? failure : String(failure))
    })
    for (const listener of this.#listeners) listener(error)
  }

  async #close(drainTimeoutMs: number): Promise<void> {
    try {
      await this.abortOpening()
      // Its disk may fail while it opens: what is opened after that must be closed too.
      await this.#opening?.catch(() => undefined)
      await this.closeComponents(drainTimeoutMs)
      await this.log?.close()
    } finally {
      await this.folder.close()
    }
  }
}
