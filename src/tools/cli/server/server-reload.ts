import { nodeTaskWorld } from '../../../platform/host/index.ts'
import { log } from '../../../platform/telemetry/index.ts'
import type { FenbuServer, ServerOptions } from '../../../server/index.ts'
import type { ReloadableServer } from '../../../server/internal.ts'
import { withFileName } from '../errors.ts'
import { withHome } from '../input/paths.ts'
import { readTls } from '../input/tls.ts'
import { FileWatch } from './file-watch.ts'
import type { ServerFlags } from './server-flags.ts'
import { withBrokerUsers, withUsers } from './server-users.ts'

/**
 * Keeps the certificates and the users of `fenbu server` equal to their files. The two are loaded separately, so an
 * invalid users file does not hold back a new certificate.
 */
export class ServerReload {
  readonly #flags: ServerFlags
  readonly #watches: FileWatch[] = []
  /** Resolves before the server is ready: a member with an expired certificate cannot join until it has a new one. */
  readonly #server: Promise<ReloadableServer>
  #attach!: (server: ReloadableServer) => void
  /** The options without the content of the users files. */
  #options: ServerOptions = {}
  /** The secret that the server was started with. */
  #secret: string | undefined

  private constructor(flags: ServerFlags) {
    this.#flags = flags
    this.#server = new Promise((resolve) => {
      this.#attach = resolve
    })
  }

  /** Starts to watch the files. Call it before they are read. */
  static async start(flags: ServerFlags): Promise<ServerReload> {
    const { tlsCert, tlsKey, tlsCa, tlsOptionalCa, users, amqpUsers } = flags
    const reload = new ServerReload(flags)
    await reload.#watch([tlsCert, tlsKey, tlsCa, tlsOptionalCa], 'tls.rejected', () => reload.#loadTls())
    await reload.#watch([users, amqpUsers], 'users.rejected', () => reload.#loadUsers())
    return reload
  }

  /** Returns the options with which the server starts: the given ones, and the content of the users files. */
  async addUsers(options: ServerOptions): Promise<ServerOptions> {
    this.#options = options
    const complete = await this.#readUsers()
    this.#secret = secretOf(complete)
    return complete
  }

  /** The `onStarting` of `startServer`, whose published type has only the public methods. */
  attach(server: Pick<FenbuServer, 'reloadTls'>): void {
    this.#attach(server as ReloadableServer)
  }

  reloadAll(): void {
    for (const watch of this.#watches) watch.reload()
  }

  stop(): void {
    for (const watch of this.#watches) watch.stop()
  }

  async #watch(
    files: readonly (string | undefined)[],
    event: 'tls.rejected' | 'users.rejected',
    load: () => Promise<void>,
  ): Promise<void> {
    const paths = files.filter((file) => file !== undefined).map((file) => withHome(file))
    const rejected = (error: unknown): void => log(event, { error: withFileName(error, this.#flags) })
    if (paths.length > 0) this.#watches.push(await FileWatch.start(nodeTaskWorld, { paths, load, rejected }))
  }

  async #loadTls(): Promise<void> {
    const server = await this.#server
    await server.reloadTls(readTls(this.#flags, { isReload: true })!)
  }

  async #loadUsers(): Promise<void> {
    const server = await this.#server
    const options = await this.#readUsers()
    await server.reloadUsers(options)

    // Members get a new file at different times, and would refuse each other in between.
    if (secretOf(options) !== this.#secret)
      log('warning', {
        problem: `the secret in --users ${this.#flags.users} has changed, but this server keeps the old one until it is restarted; members and commands with the new one are refused`,
      })
  }

  async #readUsers(): Promise<ServerOptions> {
    const { users, amqpUsers } = this.#flags
    const options = amqpUsers === undefined ? this.#options : await withBrokerUsers(this.#options, amqpUsers)
    return users === undefined ? options : await withUsers(options, users)
  }
}

function secretOf({ cluster, adminSecret }: ServerOptions): string | undefined {
  return cluster?.secret ?? adminSecret
}
