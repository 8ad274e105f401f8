import {
  checkFunction,
  checkWaitOptions,
  invalidOption,
  LinkedSignal,
  withoutCredentials,
} from '../platform/base/index.ts'
import { ByteReader } from '../platform/bytes/index.ts'
import { ConnectionLog } from '../platform/engines/shared.ts'
import { type Address, nodeClock } from '../platform/host/index.ts'
import {
  type CallOptions,
  type ClientCall,
  ERROR_CODE,
  type Operation,
  type OperationMethods,
  type WatchListener,
} from '../protocols/zookeeper/index.ts'
import { Chroot } from './chroot.ts'
import type { CallableOperation, CallContext, CoordinationClient, Session } from './client.ts'
import { type Credential, checkedCredential } from './credentials.ts'
import { ensureNode } from './ensure.ts'
import { readLinearizably } from './linearizable-read.ts'
import { operationMethods } from './operation-methods.ts'
import {
  type CoordinationClientOptions,
  type ResolvedClientOptions,
  resolveCallTimeout,
  resolveClientOptions,
} from './options.ts'
import { replyBody } from './request.ts'
import { askServerVersion } from './server-version.ts'
import { ClientSession } from './session/client-session.ts'
import type { ClientState } from './session/session-machine.ts'
import { completeCoordinationUrl, parseCoordinationUrl } from './url.ts'

/** Error codes that only mean that the node or watch does not exist. */
const ABSENT: readonly number[] = [ERROR_CODE.NO_NODE, ERROR_CODE.NO_WATCHER]
const CALLABLE: readonly string[] = ['read', 'watch', 'write', 'sync']

/**
 * Creates a client for `zookeeper://h1:2181,h2:2181/chroot` or `fenbu://user:password@host:port`. It returns at once
 * and connects in the background; `ready()` waits for the session. A missing chroot is created.
 *
 * ```ts
 * const client = connect('zookeeper://localhost:2181/shop')
 * await client.create('/greeting', new TextEncoder().encode('hello'), {
 *   mode: 'ephemeral',
 * })
 * await client.close()
 * ```
 */
export function connect(url: string | URL, options: CoordinationClientOptions = {}): CoordinationClient {
  return connectWithLog(url, options, connectionLogOf(url))
}

/** Throws like `connect`. */
export function connectionLogOf(url: string | URL): ConnectionLog {
  return new ConnectionLog('zookeeper', withoutCredentials(completeCoordinationUrl(url)))
}

/** For a caller that creates a client for each attempt, and would otherwise log the same refusal each time. */
export function connectWithLog(
  url: string | URL,
  options: CoordinationClientOptions,
  log: ConnectionLog,
): CoordinationClient {
  const parsed = parseCoordinationUrl(url)
  const resolved = resolveClientOptions(options)
  const chroot = new Chroot(parsed.chroot, resolved.acl)
  const session = new ClientSession(parsed, chroot, resolved, log)
  session.start()
  return Client.open({ hosts: parsed.hosts, chroot, options: resolved, session }, () => undefined)
}

/** The state that all handles of one client share. */
interface ClientParts {
  readonly hosts: readonly Address[]
  readonly chroot: Chroot
  readonly options: ResolvedClientOptions
  readonly session: ClientSession
}

/** The client's general methods. Those for single operations are generated from the operation table. */
class Client implements Omit<CoordinationClient, keyof OperationMethods> {
  readonly #parts: ClientParts
  readonly #options: ResolvedClientOptions
  readonly #session: ClientSession
  readonly #context: () => CallContext | undefined
  readonly #methods: OperationMethods

  static open(parts: ClientParts, context: () => CallContext | undefined): CoordinationClient {
    const client = new Client(parts, context)
    return Object.assign(client, client.#methods)
  }

  private constructor(parts: ClientParts, context: () => CallContext | undefined) {
    this.#parts = parts
    this.#options = parts.options
    this.#session = parts.session
    this.#context = context
    this.#methods = operationMethods(parts.chroot, (operation, call) => this.#make(operation, call))
  }

  get state(): ClientState {
    return this.#session.state
  }

  get problem(): Error | undefined {
    return this.#session.log.problem
  }

  get receivedAtMs(): number {
    return this.#session.receivedAtMs
  }

  get session(): Session | undefined {
    const session = this.#session.identity
    return session && { id: session.id, timeoutMs: session.timeoutMs, count: this.#session.count }
  }

  onState(listener: (state: ClientState) => void): () => void {
    checkFunction('onState', 'listener', listener)
    return this.#session.onState(listener)
  }

  async ready(options: CallOptions = {}): Promise<void> {
    checkWaitOptions('ready', options)
    await this.#limited(options, (limited) => this.#session.ready(limited))
  }

  async addAuth(credential: Credential, options: CallOptions = {}): Promise<void> {
    checkWaitOptions('addAuth', options)
    const checked = checkedCredential('addAuth', credential)
    await this.#limited(options, (limited) => this.#session.addAuth(checked, limited))
  }

  within(context: () => CallContext | undefined): CoordinationClient {
    return Client.open(this.#parts, context)
  }

  removeWatchListener(listener: WatchListener): void {
    this.#session.releaseWatches(this.#session.watches.deleteListener(listener))
  }

  /** Runs a call with its options limited to the deadline and signal of the context. */
  #limited<Result>(options: CallOptions, call: (limited: CallOptions) => Promise<Result>): Promise<Result> {
    const context = this.#context()
    if (context === undefined) return call(options)
    const ownMs = resolveCallTimeout(options.timeoutMs, this.#options.callTimeoutMs)
    const timeoutMs = Math.max(1, Math.min(ownMs, Math.ceil(context.remainingMs())))
    if (!options.signal) return call({ ...options, timeoutMs, signal: context.signal })

    const linked = new LinkedSignal([options.signal, context.signal])
    const unlink = (): void => linked.unlink()
    try {
      const result = call({ ...options, timeoutMs, signal: linked.signal })
      // `finally` would delay this result behind that of a later call.
      result.then(unlink, unlink)
      return result
    } catch (error) {
      unlink()
      throw error
    }
  }

  /** Sends one request. Its reply is processed, and its watch registered, before any later frame is read. */
  #make<Fields, Reply, Result>(
    operation: Operation<Fields, Reply>,
    call: ClientCall<Fields, Reply, Result>,
  ): Promise<Result> {
    const { what, as = operation, request, options, watch, persistent, unwatched } = call
    const session = this.#session
    const isCovered = watch !== undefined && session.watches.covers(watch)
    const fields = isCovered ? Object.assign({}, request, { watch: false }) : request
    const unwatch = (): void => persistent && session.unwatch(persistent)
    const result = (error: number, reader: ByteReader): Result => {
      const nodeExists = !ABSENT.includes(error) || call.absent === undefined
      const answer = nodeExists
        ? call.result(replyBody(what, error, reader, as.reply), unwatch)
        : call.absent!()
      if (watch) session.watchOnce(watch, nodeExists, isCovered)
      if (persistent) session.watch(persistent, options?.signal)
      if (unwatched !== undefined) session.watches.forget(unwatched)
      return answer
    }

    // The server has set the watch of an abandoned call too, but no listener was registered for it.
    const watchedPath = (watch ?? persistent)?.path
    const answeredLate = watchedPath === undefined ? undefined : () => session.releaseWatches([watchedPath])

    const made = { what, operation: as, fields, result, answeredLate }
    return this.#limited(options ?? {}, (limited) =>
      options?.linearizable
        ? readLinearizably(session, made, this.#timeLeft(limited))
        : session.call(made, limited),
    )
  }

  /** Returns a source of options for several calls that share one deadline. */
  #timeLeft({ signal, timeoutMs }: CallOptions): () => CallOptions {
    const endsMs = nodeClock.monotonicMs() + resolveCallTimeout(timeoutMs, this.#options.callTimeoutMs)
    return () => ({
      timeoutMs: Math.max(1, Math.ceil(endsMs - nodeClock.monotonicMs())),
      ...(signal && { signal }),
    })
  }

  async ensure(path: string, data?: Uint8Array, options: CallOptions = {}): Promise<boolean> {
    checkWaitOptions(`ensure ${path}`, options)
    return await this.#limited(options, (limited) =>
      ensureNode(this.#methods, path, data, this.#timeLeft(limited)),
    )
  }

  async call<Request, Reply>(
    operation: CallableOperation<Request, Reply>,
    request: Request,
    options: CallOptions = {},
  ): Promise<Reply> {
    if (typeof operation?.name !== 'string')
      throw invalidOption('call', 'operation', operation, 'one of operations, such as operations.getAcl')
    const { name: what, kind, reply } = operation
    checkWaitOptions(what, options)
    if (!CALLABLE.includes(kind)) throw invalidOption(what, 'kind', kind, CALLABLE.join(', '))
    const made = {
      what,
      operation,
      fields: request,
      // The body is copied because the connection reuses its read buffer.
      result: (error: number, reader: ByteReader) =>
        replyBody(what, error, new ByteReader(new Uint8Array(reader.bytes(reader.remaining))), reply),
    }
    return await this.#limited(options, (limited) => this.#session.call(made, limited))
  }

  async serverVersion(options: CallOptions = {}): Promise<string> {
    checkWaitOptions('serverVersion', options)
    return await this.#limited(options, (limited) => {
      const timeoutMs = resolveCallTimeout(limited.timeoutMs, this.#options.callTimeoutMs)
      return askServerVersion(this.#parts.hosts, this.#options, timeoutMs, limited.signal)
    })
  }

  close(): Promise<void> {
    return this.#session.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
