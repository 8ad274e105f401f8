import { isFenbuError, withoutCredentials } from '../../platform/base/index.ts'
import {
  type Engine,
  type EngineCallOptions,
  type EngineHealth,
  engineError,
  loginRefusalOf,
} from '../../platform/engines/index.ts'
import { type ConnectionLog, healthOf } from '../../platform/engines/shared.ts'
import { checkClientTls, reasonOf } from '../../platform/host/index.ts'
import {
  type CoordinationClient,
  type CoordinationClientOptions,
  completeCoordinationUrl,
  connectionLogOf,
  connectWithLog,
} from '../internal.ts'
import { sharedClient } from './shared-client.ts'

/** Default timeout of a request, in ms. */
const ENGINE_TIMEOUT_MS_DEFAULT = 5_000

/** A server that speaks the ZooKeeper protocol: ZooKeeper itself, or fenbu. */
export interface ZooKeeperEngine extends Engine {
  /** This engine's handle of the shared client. Closing it closes this engine only. */
  readonly client: CoordinationClient
  /**
   * The shared client itself, whose session lasts until its last user has closed. A user that has closed needs it to
   * delete its ephemeral nodes.
   */
  readonly underlyingClient: CoordinationClient
}

interface SharedConnection {
  readonly key: string
  readonly client: CoordinationClient
  users: number
}

const shared = new Map<string, SharedConnection>()

/** Shares one connection among all callers with the same URL and options. Throws `OPTION_…` and `HOST_TLS_INVALID`. */
export function openZooKeeper(
  url: string,
  options: CoordinationClientOptions = {},
  log?: ConnectionLog,
): ZooKeeperEngine {
  if (options.tls !== undefined) checkClientTls(options.tls)
  const complete = completeCoordinationUrl(url)
  const key = `${complete} ${JSON.stringify(options)}`
  let connection = shared.get(key)
  if (connection === undefined) {
    connection = {
      key,
      client: connectWithLog(complete, options, log ?? connectionLogOf(complete)),
      users: 0,
    }
    shared.set(key, connection)
  }
  connection.users++
  return new SharedZooKeeper(complete, connection)
}

class SharedZooKeeper implements ZooKeeperEngine {
  readonly name = 'zookeeper'
  readonly url: string
  readonly client: CoordinationClient
  readonly underlyingClient: CoordinationClient

  constructor(completeUrl: string, connection: SharedConnection) {
    this.url = withoutCredentials(completeUrl)
    this.client = sharedClient(connection.client, () => release(connection))
    this.underlyingClient = connection.client
  }

  async ready(options: EngineCallOptions = {}): Promise<void> {
    const { timeoutMs = ENGINE_TIMEOUT_MS_DEFAULT, signal } = options
    try {
      await this.client.ready({ timeoutMs, ...(signal && { signal }) })
    } catch (cause) {
      signal?.throwIfAborted()
      if (isFenbuError(cause, 'ENGINE_CLOSED')) throw cause
      const isRefused = loginRefusalOf(cause) !== undefined
      const what = isRefused ? `cannot be used: ${reasonOf(cause)}` : `did not answer within ${timeoutMs} ms`
      throw engineError('ENGINE_UNREACHABLE', `${this.url} ${what}`, { cause })
    }
  }

  version(options: EngineCallOptions = {}): Promise<string> {
    return this.client.serverVersion(callOptions(options))
  }

  async health(options: EngineCallOptions = {}): Promise<EngineHealth> {
    if (this.client.state === 'suspended')
      return { state: 'degraded', roundTripMs: undefined, problem: 'the connection is lost' }
    return await healthOf(() => this.client.exists('/', callOptions(options)))
  }

  close(): Promise<void> {
    return this.client.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

async function release(connection: SharedConnection): Promise<void> {
  connection.users--
  if (connection.users > 0) return
  shared.delete(connection.key)
  await connection.client.close()
}

function callOptions(options: EngineCallOptions): { timeoutMs: number; signal?: AbortSignal } {
  return {
    timeoutMs: options.timeoutMs ?? ENGINE_TIMEOUT_MS_DEFAULT,
    ...(options.signal && { signal: options.signal }),
  }
}
